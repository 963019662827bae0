/**
 * The Revocations view of /admin: lists, adds and undoes revocations of tokens.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { notify, onSubmit, showFormProblem, timeText } from './widgets.js';
import { $, $input, cloneTemplate, find, setText, show } from '../shared/ui.js';
import { KeyedList, confirmDialog, count, onClick } from '../shared/widgets.js';

/** @typedef {Omit<API.Revocation, 'id'>} Criteria */

/** The list shows this many revocations at first, and this many more on request. */
const PAGE_SIZE = 100;

/** @param {Criteria} revocation @returns {string} such as "Tokens of ann in studio" */
function subjectText({ token_id: token, identity, room }) {
  const tokens = token ? `Token ${token}` : identity ? 'Tokens' : 'All tokens';
  return `${tokens}${identity ? ` of ${identity}` : ''} in ${room ?? 'all rooms'}`;
}

export const OWN_WARNING = 'This can include the token that you are signed in with. You then need another one to undo it.';

/** @param {Criteria} criteria @param {API.Me | null} me */
export const mayBeOwn = ({ identity, token_id: token }, me) => (identity ? identity === me?.identity : !token);

/**
 * Stores a revocation and reports its effect.
 * @param {import('./operatorapi.js').OperatorAPI} api @param {Criteria} criteria @param {string} [caveat] what it does not prevent
 */
export async function revoke(api, criteria, caveat = '') {
  const { sessions, unreachable = [] } = await api.revoke(criteria);
  const unknown = unreachable.length > 0 ? ` No response from ${unreachable.join(', ')}, whose sessions are not counted.` : '';
  const hint = 'To disconnect somebody who is watching, choose Revoke on their row under the room’s Details: a name is not an identity.';
  if (sessions > 0) notify(caveat ? 'warn' : 'good', `Revoked: ${subjectText(criteria)}. ${count(sessions, 'session')} ended.${unknown} ${caveat}`.trim());
  else notify('warn', `No session has ended, because none uses such a token.${unknown} Refused from now on: ${subjectText(criteria)}. ${hint}`);
}

/** @returns {Criteria} */
function readForm() {
  /** @param {string} id */
  const text = (id) => $input(id).value.trim() || undefined;
  /** @param {string} id */
  const time = (id) => ($input(id).value ? new Date($input(id).value).toISOString() : undefined);
  return { identity: text('revoke-identity'), token_id: text('revoke-token'), room: text('revoke-room'), before: time('revoke-before'), expires: time('revoke-expires') };
}

/** RevocationsView lists the revocations that the token could have created. */
export class RevocationsView {
  #page;
  #shown = PAGE_SIZE;
  #dialog = $('revoke-dialog', HTMLDialogElement);
  #form = $('revoke-form', HTMLFormElement);
  /** @type {KeyedList<API.Revocation>} */
  #list = new KeyedList($('revocations'), (_, revocation) => this.#createRow(revocation), drawRow);

  /** @param {import('./admin.js').Page} page */
  constructor(page) {
    this.#page = page;
    $('new-revocation').addEventListener('click', () => this.#open());
    $('revoke-cancel').addEventListener('click', () => this.#discard());
    onSubmit(this.#form, () => this.#revoke(readForm()));
    $('more-revocations').addEventListener('click', () => {
      this.#shown += PAGE_SIZE;
      page.refresh();
    });
  }

  async refresh() {
    const { items, more } = await this.#page.api.revocations(this.#shown);
    this.#list.update(items, (revocation) => revocation.id);
    show($('revocations-open'), this.#page.me?.authentication === false);
    show($('no-revocations'), items.length === 0);
    show($('more-revocations'), more);
  }

  #open() {
    const limited = this.#page.operator === false;
    $input('revoke-room').required = limited;
    $input('revoke-room').placeholder = limited ? 'Required' : 'All rooms';
    show($('revoke-room-help'), limited);
    showFormProblem(this.#form, '');
    this.#dialog.showModal();
  }

  #discard() {
    this.#dialog.close();
    this.#form.reset();
  }

  /** @param {Criteria} criteria */
  async #revoke(criteria) {
    const { identity, token_id: token, room, before } = criteria;
    if (!identity && !token && !room && !before) {
      showFormProblem(this.#form, 'Fill in an identity, a token ID, a room or the time of issue.', 'identity');
      return;
    }
    if (mayBeOwn(criteria, this.#page.me) && !await confirmDialog(`Revoke: ${subjectText(criteria)}?`, OWN_WARNING, 'Revoke')) return;
    await revoke(this.#page.api, criteria);
    this.#discard();
    this.#page.refresh();
  }

  /** @param {() => API.Revocation} revocation */
  #createRow(revocation) {
    const row = cloneTemplate('revocation-template');
    onClick(find(row, '.undo'), async () => {
      const detail = `${subjectText(revocation())}: valid again, unless another revocation matches. Closed sessions stay closed.`;
      if (await confirmDialog('Undo this revocation?', detail, 'Undo')) await this.#page.run(() => this.#page.api.unrevoke(revocation().id), 'The revocation was undone.');
    });
    return row;
  }
}

/** @param {HTMLElement} row @param {API.Revocation} revocation */
function drawRow(row, revocation) {
  const { before, expires } = revocation;
  setText(find(row, '.name'), subjectText(revocation));
  setText(find(row, '.about'), [before && `Issued before ${timeText(before)}`, expires ? `Revoked until ${timeText(expires)}` : 'Revoked permanently'].filter(Boolean).join(' · '));
  find(row, '.undo').ariaLabel = `Undo: ${subjectText(revocation)}`;
}
