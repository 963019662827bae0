/**
 * The key of an encrypted call, and what is derived from it. docs/reference/encryption.md specifies the formats.
 * @module
 */
/** @import { Bytes } from './sframe.js' */
import { SFrameKey, concat, decodeHeader, fromBigEndian, hkdf, importSecret, toBigEndian, utf8 } from './sframe.js';

const KEY_LENGTH = 32;
const KEY_TEXT = /^[\w-]{42}[AEIMQUYcgkosw048]$/; // the last character holds only four bits
const CHAT_PREFIX = 'sframe:';

/** @typedef {'media' | 'chat'} Purpose */

/** @param {Uint8Array} bytes */
const toBase64URL = (bytes) => btoa(String.fromCharCode(...bytes)).replaceAll('+', '-').replaceAll('/', '_').replaceAll('=', '');

/** @param {string} text @returns {Bytes} */
const fromBase64URL = (text) => Uint8Array.from(atob(text.replaceAll('-', '+').replaceAll('_', '/')), (c) => c.charCodeAt(0));

/** @param {number} length */
const randomBytes = (length) => crypto.getRandomValues(new Uint8Array(length));

/** @returns {string} a new key, as it appears in a link */
export const generateKey = () => toBase64URL(randomBytes(KEY_LENGTH));

/** @param {string} text @returns {boolean} whether it is a well-formed key */
export const isKey = (text) => KEY_TEXT.test(text);

/** CallKey derives the SFrame keys of one room from the key in its link. */
export class CallKey {
  /** @param {CryptoKey} secret @param {string} room */
  constructor(secret, room) {
    this.secret = secret;
    this.room = room;
  }

  /** @param {string} text a well-formed key @param {string} room */
  static async parse(text, room) {
    return new CallKey(await importSecret(fromBase64URL(text)), room);
  }

  /** @returns {Promise<string>} twelve digits that are equal for equal keys, and do not reveal the key */
  async code() {
    const number = fromBigEndian(await this.#derive(utf8('Sluice 1 code'), 8)) % 10n ** 12n;
    return String(number).padStart(12, '0').replace(/\d{4}(?=\d)/g, '$& ');
  }

  /**
   * Returns a function that encrypts under a new, random key ID. That ID selects a key of its own, and the function
   * owns the only counter for it, so senders need no coordination to keep their nonces apart.
   * @param {Purpose} purpose
   * @returns {(metadata: Bytes, plaintext: Bytes) => Promise<Bytes>}
   */
  encryptor(purpose) {
    const key = this.#sframeKey(purpose, fromBigEndian(randomBytes(8)), 'encrypt');
    let next = 0n;
    return async (metadata, plaintext) => {
      const ctr = next++;
      return (await key).encrypt(ctr, metadata, plaintext);
    };
  }

  /**
   * Returns a function that decrypts for any sender, and rejects what is not authentic. It keeps only the latest
   * sender's key, because a track has one sender at a time.
   * @param {Purpose} purpose
   * @returns {(metadata: Bytes, ciphertext: Bytes) => Promise<Bytes>}
   */
  decryptor(purpose) {
    /** @type {{kid: bigint, key: Promise<SFrameKey>} | undefined} */
    let latest;
    return async (metadata, ciphertext) => {
      const { kid } = decodeHeader(ciphertext);
      if (latest?.kid !== kid) latest = { kid, key: this.#sframeKey(purpose, kid, 'decrypt') };
      return (await latest.key).decrypt(metadata, ciphertext);
    };
  }

  /** @param {string} text @returns {Promise<string>} the text of an encrypted chat message */
  async encryptText(text) {
    return CHAT_PREFIX + toBase64URL(await this.encryptor('chat')(new Uint8Array(), utf8(text)));
  }

  /** @param {string} text of a chat message @returns {Promise<string>} what to show for it */
  async decryptText(text) {
    if (!text.startsWith(CHAT_PREFIX)) return `[Not encrypted] ${text}`;
    try {
      return new TextDecoder().decode(await this.decryptor('chat')(new Uint8Array(), fromBase64URL(text.slice(CHAT_PREFIX.length))));
    } catch {
      return '[Encrypted with another key]';
    }
  }

  /** @param {Purpose} purpose @param {bigint} kid @param {'encrypt' | 'decrypt'} usage */
  async #sframeKey(purpose, kid, usage) {
    const baseKey = await this.#derive(concat(utf8(`Sluice 1 ${purpose}`), toBigEndian(kid, 8)), KEY_LENGTH);
    return SFrameKey.derive(baseKey, kid, usage);
  }

  /** @param {Bytes} info @param {number} length */
  #derive(info, length) {
    return hkdf(this.secret, info, length, utf8(this.room));
  }
}
