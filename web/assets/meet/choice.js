/**
 * The name and the devices that the user has chosen, saved between calls.
 * @module
 */

const STORAGE_KEY = 'sluice.meet';

/**
 * @typedef {object} Choice
 * @property {string} name
 * @property {string} camera device id, "" for the default one, or NONE of capture.js
 * @property {string} microphone
 * @property {string} speaker "" for the default one
 */

/** @returns {Choice} */
export function loadChoice() {
  const choice = { name: '', camera: '', microphone: '', speaker: '' };
  try {
    const stored = JSON.parse(localStorage.getItem(STORAGE_KEY) ?? '{}');
    for (const key of /** @type {(keyof Choice)[]} */ (Object.keys(choice))) if (typeof stored?.[key] === 'string') choice[key] = stored[key];
  } catch {
    // Storage may be blocked or hold invalid data.
  }
  return choice;
}

/** @param {Partial<Choice>} change */
export function saveChoice(change) {
  try {
    localStorage.setItem(STORAGE_KEY, JSON.stringify({ ...loadChoice(), ...change }));
  } catch {
    // Without storage, the user chooses again next time.
  }
}
