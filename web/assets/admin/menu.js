/**
 * A menu of rare actions. As a popover, it gets Escape, closing by an outside click and its focus order from the browser.
 * @module
 */

/** @param {HTMLButtonElement} button @param {HTMLElement} menu */
export function attachMenu(button, menu) {
  button.popoverTargetElement = menu;
  const place = () => {
    if (!menu.matches(':popover-open')) return;
    const { top, right, bottom } = button.getBoundingClientRect();
    const above = top > innerHeight / 2;
    menu.classList.toggle('above', above);
    menu.style.top = `${scrollY + (above ? top : bottom)}px`;
    menu.style.right = `${document.documentElement.clientWidth - scrollX - right}px`;
    requestAnimationFrame(place); // the button moves when the list above it changes
  };
  menu.addEventListener('beforetoggle', () => requestAnimationFrame(place));
  // Closing first gives the focus back to the button, where an item's dialog then returns it.
  menu.addEventListener('click', () => menu.togglePopover(false), { capture: true });
}
