/**
 * Short notices at the edge of the call page. They do not take the focus.
 * @module
 */
import { announce } from './status.js';
import { $, cloneTemplate, createElement, find, setText } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';
import { onClick } from '../shared/widgets.js';

const SHOWN_MS = 8000;

/** @type {Map<string, {element: HTMLElement, timer: number}>} by topic */
const shown = new Map();

/**
 * Shows a notice in place of the last one on its topic.
 * @param {string} topic @param {string} text
 * @param {{actions?: HTMLElement[], stays?: boolean, quiet?: boolean}} [options] a quiet notice is not announced
 */
export function toast(topic, text, { actions = [], stays = actions.length > 0, quiet = false } = {}) {
  let element = shown.get(topic)?.element;
  if (!element) {
    element = cloneTemplate('toast');
    element.dataset.topic = topic;
    find(element, '.icon').addEventListener('click', () => dismiss(topic));
    $('toasts').append(element);
  }
  clearTimeout(shown.get(topic)?.timer);
  shown.set(topic, { element, timer: stays ? 0 : window.setTimeout(() => dismiss(topic), SHOWN_MS) });
  setText(find(element, 'p'), text);
  if (element.contains(document.activeElement)) find(element, '.icon').focus(); // its actions are replaced
  find(element, '.row').replaceChildren(...actions);
  if (!quiet) announce([text]);
}

/** Returns a button for a notice. @param {string} text @param {() => Promise<unknown>} action */
export function toastButton(text, action) {
  const button = Object.assign(createElement('button', 'primary', text), { type: 'button' });
  onClick(button, () => attempt(action));
  return button;
}

/** @param {string} topic */
export function dismiss(topic) {
  const { element, timer } = shown.get(topic) ?? {};
  if (element?.contains(document.activeElement)) $('open-more').focus();
  clearTimeout(timer);
  element?.remove();
  shown.delete(topic);
}

/** Runs a user's action, and shows the reason if it fails. @param {() => Promise<unknown>} action */
export async function attempt(action) {
  dismiss('failure');
  try {
    await action();
  } catch (error) {
    toast('failure', problemText(error));
  }
}
