/**
 * Suggests the names of rooms, sources and destinations.
 * @module
 */

/** Suggests a room name. It is empty for a title without Latin letters or digits. @param {string} title */
const nameFor = (title) => title.normalize('NFKD').replace(/\p{M}/gu, '').toLowerCase().replace(/[^a-z0-9]+/g, '-').slice(0, 64).replace(/^-|-$/g, '');

/** Fills in a name while the user types a title, unless the user has chosen one. @param {HTMLInputElement} title @param {HTMLInputElement} name */
export function suggestName(title, name) {
  let chosen = false;
  name.form?.addEventListener('reset', () => { chosen = false; });
  name.addEventListener('input', () => { chosen = name.value !== ''; });
  title.addEventListener('input', () => { if (!chosen) name.value = nameFor(title.value); });
}

/** Appends a number to a name that is taken, because a PUT would replace its holder. @param {string} wanted @param {{name: string}[]} existing */
export function freeName(wanted, existing) {
  const taken = new Set(existing.map(({ name }) => name));
  let name = wanted;
  for (let n = 2; taken.has(name); n++) name = `${wanted.slice(0, 59)}-${n}`;
  return name;
}
