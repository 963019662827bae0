/**
 * Tokens and invite secrets. They are read from the URL fragment, which browsers do not send to servers, and kept in
 * session storage. Only an admin's token can be in local storage, at the user's request.
 * @module
 */

/** StoredValue is a string in the browser's storage. */
class StoredValue {
  #storage;
  #key;
  #value = '';

  /** @param {'sessionStorage' | 'localStorage'} storage @param {string} key '' keeps the value in memory only */
  constructor(storage, key) {
    this.#storage = storage;
    this.#key = key;
    try {
      if (key) this.#value = window[this.#storage].getItem(key) ?? '';
    } catch {
      // If storage is blocked, the value lasts only as long as the page.
    }
  }

  get value() {
    return this.#value;
  }

  set value(value) {
    this.#value = value;
    if (!this.#key) return;
    try {
      if (value) window[this.#storage].setItem(this.#key, value);
      else window[this.#storage].removeItem(this.#key);
    } catch {
      // See the constructor.
    }
  }

  /** Whether another page has changed the stored value. */
  get stale() {
    try {
      return this.#key !== '' && (window[this.#storage].getItem(this.#key) ?? '') !== this.#value;
    } catch {
      return false; // see the constructor
    }
  }
}

/** TabValue is a string that lasts as long as the tab. */
export class TabValue extends StoredValue {
  /** @param {string} key */
  constructor(key) {
    super('sessionStorage', key);
  }
}

/** Returns the new stream key that /admin leaves for /publish, because an admin's token may lack the publish grant. @param {string} room */
export const spareKey = (room) => new TabValue(`sluice.token:key:${room}`);

const fragment = () => new URLSearchParams(location.hash.slice(1));
const inFragment = () => fragment().has('token') || fragment().has('invite');

/** The credentials of one page. */
export class Credentials {
  #token;
  #invite;
  #admin;
  #remembered;

  /**
   * Credentials in the fragment replace the stored ones, and are removed from the URL so that a copied link does not
   * leak them.
   * @param {string} scope such as "play:room". With '', nothing is shared with other pages and the fragment stays.
   */
  constructor(scope) {
    this.#token = new TabValue(scope && `sluice.token:${scope}`);
    this.#invite = new TabValue(scope && `sluice.invite:${scope}`);
    this.#admin = scope === 'admin' ? this.#token : new TabValue(scope && 'sluice.token:admin');
    this.#remembered = new StoredValue('localStorage', scope && 'sluice.token:admin');
    // Browsers do not reload for a link that differs from the open page only in its fragment.
    window.addEventListener('hashchange', () => { if (inFragment()) location.reload(); });
    // The Back button can restore a page that still has the token or invite of a user who has signed out since.
    window.addEventListener('pageshow', (event) => {
      if (event.persisted && (this.signedOutElsewhere || this.#admin.stale || this.#token.stale || this.#invite.stale)) location.reload();
    });
    if (!inFragment()) return;
    const given = fragment();
    this.token = given.get('token') ?? '';
    this.#invite.value = given.get('invite')?.trim() ?? '';
    if (!scope) return;
    given.delete('token');
    given.delete('invite');
    const rest = given.toString();
    history.replaceState(history.state, '', location.pathname + location.search + (rest ? `#${rest}` : ''));
  }

  get token() {
    return this.#token === this.#admin ? this.adminToken : this.#token.value;
  }

  /** Setting a token discards the invite. */
  set token(token) {
    this.#token.value = token.trim().replace(/^Bearer\s+/i, '');
    if (this.token) this.forgetInvite();
  }

  get invite() {
    return this.#invite.value;
  }

  forgetInvite() {
    this.#invite.value = '';
  }

  /** Keeps the admin's token for all tabs, and after the browser closes. */
  remember() {
    this.#remembered.value = this.adminToken;
    this.#admin.value = '';
  }

  /** Undoes remember if the remembered token is the one in use. */
  stopRemembering() {
    if (this.#admin.value) return;
    this.#admin.value = this.#remembered.value;
    this.#remembered.value = '';
  }

  /** Whether another page has removed or replaced the remembered token. */
  get signedOutElsewhere() {
    return this.#remembered.value !== '' && this.#remembered.stale;
  }

  /** Forgets the remembered token, and the tokens and invites of all pages in this tab. */
  forgetAll() {
    this.#remembered.value = '';
    this.#token.value = '';
    this.forgetInvite();
    try {
      for (const key of Object.keys(sessionStorage)) {
        if (/^sluice\.(token|invite):/.test(key)) sessionStorage.removeItem(key);
      }
    } catch {
      // If storage is blocked, no page has stored anything.
    }
  }

  /** The token entered on /admin in this tab, or else the remembered one. */
  get adminToken() {
    return this.#admin.value || this.#remembered.value;
  }

  /** The user's own token, from this page or else from /admin. It is '' for a guest. */
  get userToken() {
    return this.invite ? '' : this.token || this.adminToken;
  }
}
