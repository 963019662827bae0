/**
 * Widgets shared by the views of /admin.
 * @module
 */
import { asProblem } from '../client/problem.js';
import { $, createElement, find, setText, show } from '../shared/ui.js';
import { problemText } from '../shared/refusals.js';
import { confirmDialog } from '../shared/widgets.js';

const NOTICE_MS = 6000;
const TIME_FORMAT = new Intl.DateTimeFormat(undefined, { dateStyle: 'medium', timeStyle: 'medium' });

/** @param {string} time RFC 3339 */
export const timeText = (time) => TIME_FORMAT.format(new Date(time));

/**
 * @param {HTMLElement} control @param {string} missing the missing grant, or '' to enable the control
 * @param {string} [where] the rooms in which the grant is needed, if not the control's own
 */
export function restrict(control, missing, where = '') {
  control.title = missing && `Requires the “${missing}” grant ${where}`.trim();
  if (control instanceof HTMLButtonElement) control.disabled = missing !== '';
  else control.ariaDisabled = missing ? 'true' : null;
}

/** @param {string[] | undefined} grants undefined if unknown @param {string} grant @returns {string} the grant if the token lacks it, else '' */
export const missingGrant = (grants, grant) => (grants?.includes(grant) === false ? grant : '');

/** Sets an element's text, and hides the element if there is none. @param {HTMLElement} element @param {string} text */
export function showText(element, text) {
  setText(element, text);
  show(element, text !== '');
}

/** @param {string[]} nodes @param {string} items what the list lacks without them @returns {string} '' for no nodes */
export const unreachableText = (nodes, items) => (nodes.length ? `No response from ${nodes.join(', ')}. The ${items} there are missing.` : '');

/** Like confirmDialog, for an action that destroys nothing. @type {typeof confirmDialog} */
export async function confirmHarmless(title, detail, confirmLabel) {
  $('sure-yes').className = 'primary';
  const confirmed = await confirmDialog(title, detail, confirmLabel);
  $('sure-yes').className = 'danger';
  return confirmed;
}

let noticeTimer = 0;

/** Reports the result of an action. A failure or a warning stays until it is dismissed. @param {'good' | 'warn' | 'bad'} tone @param {string} text */
export function notify(tone, text) {
  clearTimeout(noticeTimer);
  $('notice').dataset.tone = tone;
  setText($('notice-text'), text);
  show($('notice'), text !== '');
  if (tone === 'good') noticeTimer = window.setTimeout(() => show($('notice'), false), NOTICE_MS);
}

/**
 * Shows a message beside a form's buttons, and marks the field that it concerns. Without a message, it removes both.
 * @param {HTMLFormElement} form @param {string} message @param {string} [field] the name of a control
 */
export function showFormProblem(form, message, field = '') {
  for (const marked of form.querySelectorAll('[aria-invalid]')) marked.ariaInvalid = null;
  showText(find(form, '.form-problem'), message);
  const control = form.elements.namedItem(field);
  if (!(control instanceof HTMLElement)) return;
  control.ariaInvalid = 'true';
  control.focus();
}

/** Explains why a form's request has failed. @param {HTMLFormElement} form @param {unknown} error */
function showRefusal(form, error) {
  const { problem, detail } = asProblem(error);
  const field = problem === 'field-invalid' ? detail.split(' ')[0] : ''; // the detail begins with the field's name
  if (problem === 'room-exists') showFormProblem(form, problemText(error), 'name');
  else if (detail.startsWith('secret is needed again')) showFormProblem(form, 'Enter the password or key again: the stored one is not sent to another server.', field);
  else showFormProblem(form, form.elements.namedItem(field) ? `Check the marked field: ${detail}` : problemText(error), field);
  if (problem === 'address-not-allowed') markCode(find(form, '.form-problem'));
}

/** Shows what an element's text has in backticks as code. @param {HTMLElement} element */
function markCode(element) {
  element.replaceChildren(...element.textContent.split('`').map((part, i) => (i % 2 ? createElement('code', '', part) : part)));
}

/**
 * Runs an action when a form is submitted, one at a time. If it fails, the form keeps its input and shows the error.
 * @param {HTMLFormElement} form its controls are named after the fields of the request @param {() => Promise<void>} action
 */
export function onSubmit(form, action) {
  const button = find(form, '[type=submit]');
  form.addEventListener('submit', async (event) => {
    event.preventDefault();
    if (button.ariaDisabled) return;
    button.ariaDisabled = 'true'; // the disabled attribute would drop the focus
    showFormProblem(form, '');
    try {
      await action();
    } catch (error) {
      showRefusal(form, error);
      if (!form.checkVisibility()) notify('bad', problemText(error)); // the user closed the dialog meanwhile
    } finally {
      button.ariaDisabled = null;
    }
  });
}
