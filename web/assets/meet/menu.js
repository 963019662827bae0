/**
 * The More menu of a call, full screen, and the keyboard shortcuts.
 * @module
 */
import { attempt } from './toasts.js';
import { $, $input, createElement, find, setText, show } from '../shared/ui.js';

const STORAGE_KEY = 'sluice.shortcuts';

/** The button that each key presses, and its description. */
const SHORTCUTS = new Map([
  ['m', ['switch-microphone', 'Microphone on or off']],
  ['v', ['switch-camera', 'Camera on or off']],
  ['s', ['share', 'Share your screen, or stop']],
  ['h', ['hand', 'Raise or lower your hand']],
  ['c', ['open-chat', 'Chat']],
  ['p', ['open-people', 'People']],
  ['i', ['invite-others', 'Invite']],
  ['f', ['fullscreen', 'Full screen']],
  ['?', ['open-shortcuts', 'This list']],
]);

/** @param {import('./meeting.js').Meeting} meeting */
export function offerMenu(meeting) {
  const menu = $('menu');
  // Close it before the action runs, so that a dialog returns the focus to the menu's button.
  menu.addEventListener('click', ({ target }) => { if (target instanceof Element && target.closest('button:not([role=switch])')) menu.hidePopover(); }, true);
  show($('fullscreen'), Boolean(document.fullscreenEnabled));
  $('fullscreen').addEventListener('click', () => attempt(() => (document.fullscreenElement ? document.exitFullscreen() : document.documentElement.requestFullscreen())));
  document.addEventListener('fullscreenchange', () => setText(find($('fullscreen'), '.label'), document.fullscreenElement ? 'Leave full screen' : 'Full screen'));
  meeting.on('end', () => {
    menu.hidePopover();
    if (document.fullscreenElement) document.exitFullscreen();
  });
  listShortcuts();
  document.addEventListener('keydown', (event) => {
    const [id] = SHORTCUTS.get(keyOf(event)) ?? [];
    const typing = event.target instanceof Element && event.target.matches('input, select, textarea');
    if (!id || !meeting.call || typing || !$input('use-shortcuts').checked || document.querySelector('dialog[open]')) return;
    // A participant who may not publish has no sending buttons.
    if ($(id).hidden || !(menu.contains($(id)) || $(id).checkVisibility())) return;
    event.preventDefault(); // or the letter lands in the chat field that it opens
    $(id).click();
  });
}

/** @param {KeyboardEvent} event @returns {string} its key in SHORTCUTS, or '' */
function keyOf({ key = '', code, ctrlKey, metaKey, altKey, repeat }) {
  if (ctrlKey || metaKey || altKey || repeat) return '';
  // With a layout of another script, use the position of the key.
  return (/^[^\p{ASCII}]$/u.test(key) ? code.replace('Key', '') : key).toLowerCase();
}

/** Fills the dialog. Single keys can be switched off, because speech input types them (WCAG 2.1.4). */
function listShortcuts() {
  for (const [key, [id, description]] of SHORTCUTS) {
    const row = createElement('div');
    const keys = createElement('dd');
    keys.append(createElement('kbd', '', key.toUpperCase()));
    row.append(createElement('dt', '', description), keys);
    $('shortcuts').append(row);
    $(id).ariaKeyShortcuts = key;
  }
  $('open-shortcuts').addEventListener('click', () => $('shortcuts-dialog', HTMLDialogElement).showModal());
  const use = $input('use-shortcuts');
  try {
    use.checked = localStorage.getItem(STORAGE_KEY) !== 'off';
    use.addEventListener('change', () => localStorage.setItem(STORAGE_KEY, use.checked ? 'on' : 'off'));
  } catch {
    // Without storage, the choice lasts as long as the page.
  }
}
