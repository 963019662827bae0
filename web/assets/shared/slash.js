// Runs before a page's own script when its address ends in a slash. It removes
// the slash, so that relative links and the room name work as without it.

for (const icon of document.querySelectorAll('link[rel=icon]')) {
  // The browser resolves an icon's URL again after the address has changed.
  if (icon instanceof HTMLLinkElement) icon.setAttribute('href', icon.href);
}
const address = new URL(location.href);
address.pathname = address.pathname.replace(/\/$/, '');
history.replaceState(history.state, '', address);

export {};
