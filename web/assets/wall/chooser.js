/**
 * The form that makes a wall's link, for /wall without rooms.
 * @module
 */
import { persist } from '../client/request.js';
import { AdminAPI } from '../shared/adminapi.js';
import { $, $input, createElement, show } from '../shared/ui.js';
import { splitList } from './link.js';

const MAX_CHOICES = 200;

/** Offers the rooms that a token administers, or else the listed ones. @param {string} base @param {string} token */
export async function showChooser(base, token) {
  $('chooser').addEventListener('submit', (event) => {
    event.preventDefault();
    location.search = `rooms=${splitList($input('names').value).map(encodeURIComponent).join(',')}`;
  });
  show($('chooser'), true);
  const own = await listRooms(base, 'v1/rooms', token);
  const rooms = own ?? await listRooms(base, 'v1/streams', '') ?? [];
  show($('sign-in'), own === null);
  $('choices').append(...rooms.map(createChoice));
}

/**
 * @param {string} base @param {string} path @param {string} token
 * @returns {Promise<{name: string, title?: string}[] | null>} null after a refusal
 */
function listRooms(base, path, token) {
  const api = new AdminAPI(base, () => token);
  return persist(() => api.pages(`${path}?limit=${MAX_CHOICES}`, MAX_CHOICES)).then(({ items }) => items, () => null);
}

/** Returns a checkbox that adds a room to the field of names. @param {{name: string, title?: string}} room */
function createChoice({ name, title }) {
  const names = $input('names');
  const box = Object.assign(createElement('input'), { type: 'checkbox', value: name });
  box.addEventListener('change', () => {
    const others = splitList(names.value).filter((other) => other !== name);
    names.value = (box.checked ? [...others, name] : others).join(', ');
  });
  names.addEventListener('input', () => { box.checked = splitList(names.value).includes(name); });
  const label = createElement('label', 'check');
  label.append(box, title || name);
  return label;
}
