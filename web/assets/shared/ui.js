/**
 * Helpers shared by the pages: location parsing and DOM access. Text enters the page only through textContent,
 * never as HTML.
 * @module
 */

/** Matches valid room and publication names. */
export const NAME = /^[A-Za-z0-9_-][A-Za-z0-9._-]{0,63}$/;

/**
 * Returns the element that a selector matches. Throws if it is missing or of another type.
 * @template {HTMLElement} [T=HTMLElement]
 * @param {ParentNode} within @param {string} selector @param {new () => T} [type]
 * @returns {NoInfer<T>}
 */
export function find(within, selector, type) {
  const element = within.querySelector(selector);
  const wanted = type ?? HTMLElement;
  if (!(element instanceof wanted)) throw new Error(`the page has no ${wanted.name} at ${selector}`);
  return /** @type {T} */ (element);
}

/**
 * Like find, by id.
 * @template {HTMLElement} [T=HTMLElement]
 * @param {string} id @param {new () => T} [type]
 * @returns {NoInfer<T>}
 */
export const $ = (id, type) => find(document, `#${id}`, type);
/** @param {string} id */
export const $input = (id) => $(id, HTMLInputElement);
/** @param {string} id */
export const $select = (id) => $(id, HTMLSelectElement);
/** @param {string} id */
export const $button = (id) => $(id, HTMLButtonElement);

/** Returns a copy of a template's element. @param {string} id */
export const cloneTemplate = (id) => document.importNode(find($(id, HTMLTemplateElement).content, '*'), true);

/**
 * Parses the page's URL. The base ends with a slash, and has a path prefix if a proxy serves the gateway below one.
 * @param {string} page "play" or "publish"; "" for the list
 * @param {Location | URL} [location]
 * @returns {{base: string, room: string, query: URLSearchParams}}
 */
export function parseLocation(page, location = window.location) {
  const query = new URLSearchParams(location.search);
  if (!page) return { base: new URL('.', location.href.split(/[?#]/)[0]).href, room: '', query };
  const mark = location.pathname.lastIndexOf(`/${page}/`);
  const base = location.origin + location.pathname.slice(0, mark + 1);
  return { base, room: safeDecode(location.pathname.slice(mark + page.length + 2)), query };
}

/** Decodes percent-encoding, and returns other text as it is. @param {string} text */
export function safeDecode(text) {
  try {
    return decodeURIComponent(text);
  } catch {
    return text;
  }
}

/**
 * Shows or hides an element.
 * @param {HTMLElement} element @param {boolean} visible
 */
export function show(element, visible) {
  if (element.hidden === visible) element.hidden = !visible;
}

/**
 * Sets an element's text only if it differs, because screen readers announce every change to a live region.
 * @param {HTMLElement} element @param {string} text
 */
export function setText(element, text) {
  if (element.textContent !== text) element.textContent = text;
}

/** Sets the page's title, followed by the operator's name. @param {string} text */
export function setTitle(text) {
  document.title = `${text} · ${document.querySelector('meta[property="og:site_name"]')?.getAttribute('content') ?? 'Sluice'}`;
}

/**
 * @template {keyof HTMLElementTagNameMap} Tag
 * @param {Tag} tag @param {string} [className] @param {string} [text]
 */
export function createElement(tag, className = '', text = '') {
  const element = document.createElement(tag);
  if (className) element.className = className;
  if (text) element.textContent = text;
  return element;
}

/**
 * Makes a button copy text to the clipboard and confirm that for two seconds.
 * @param {HTMLElement} button @param {() => string} text
 */
export function copyOnClick(button, text) {
  const label = button.querySelector('.label') ?? button;
  const before = label.textContent;
  let timer = 0;
  button.addEventListener('click', async () => {
    const done = await copy(text());
    label.textContent = done ? 'Copied' : 'Select and copy manually';
    clearTimeout(timer);
    timer = window.setTimeout(() => { label.textContent = before; }, 2000);
  });
}

/** @param {string} text @returns {Promise<boolean>} */
async function copy(text) {
  try {
    await navigator.clipboard.writeText(text);
    return true;
  } catch {
    // The Clipboard API needs a secure context. Fall back to execCommand on a hidden field.
    const field = createElement('textarea', 'visually-hidden');
    field.value = text;
    (document.querySelector('dialog[open]') ?? document.body).append(field); // a modal dialog makes the rest inert
    field.select();
    const done = document.execCommand('copy');
    field.remove();
    return done;
  }
}

/**
 * Writes name and value rows. It reuses the elements, so that the user's text selection survives.
 * @param {HTMLElement} list a dl @param {[string, string][]} rows
 */
export function writeRows(list, rows) {
  while (list.children.length > rows.length) list.lastElementChild?.remove();
  rows.forEach(([name, value], i) => {
    let row = /** @type {HTMLElement | undefined} */ (list.children[i]);
    if (!row) {
      row = createElement('div');
      row.append(createElement('dt'), createElement('dd'));
      list.append(row);
    }
    setText(/** @type {HTMLElement} */ (row.children[0]), name);
    setText(/** @type {HTMLElement} */ (row.children[1]), value);
  });
}

/** @param {string} prefix of the IDs of the three elements @param {Partial<import('../client/problem.js').Notice> | null} [notice] */
export function writeNotice(prefix, notice) {
  for (const part of /** @type {const} */ (['title', 'detail', 'next'])) setText($(`${prefix}-${part}`), notice?.[part] ?? '');
}
