/**
 * SFrame (RFC 9605) with the cipher suite AES_128_GCM_SHA256_128, over WebCrypto.
 * @module
 */

/** @typedef {Uint8Array<ArrayBuffer>} Bytes */

const CIPHER_SUITE = 0x0004n;
const NONCE_LENGTH = 12;
const EXTENDED = 0b1000; // in each half of the config byte: the value follows it

/** @param {string} text @returns {Bytes} */
export const utf8 = (text) => new TextEncoder().encode(text);

/** @param {...ArrayLike<number>} parts @returns {Bytes} */
export function concat(...parts) {
  const all = new Uint8Array(parts.reduce((sum, part) => sum + part.length, 0));
  let at = 0;
  for (const part of parts) {
    all.set(part, at);
    at += part.length;
  }
  return all;
}

/** @param {bigint} value @param {number} length in bytes @returns {Bytes} */
export const toBigEndian = (value, length) => Uint8Array.from({ length }, (_, i) => Number((value >> BigInt(8 * (length - 1 - i))) & 0xffn));

/** @param {Uint8Array} bytes @returns {bigint} */
export const fromBigEndian = (bytes) => bytes.reduce((value, byte) => (value << 8n) | BigInt(byte), 0n);

/** @param {Bytes} secret @returns {Promise<CryptoKey>} a key for hkdf() that cannot be exported */
export const importSecret = (secret) => crypto.subtle.importKey('raw', secret, 'HKDF', false, ['deriveBits']);

/**
 * HKDF (RFC 5869) with SHA-256.
 * @param {CryptoKey} secret @param {Bytes} info @param {number} length in bytes @param {Bytes} [salt]
 * @returns {Promise<Bytes>}
 */
export async function hkdf(secret, info, length, salt = new Uint8Array()) {
  return new Uint8Array(await crypto.subtle.deriveBits({ name: 'HKDF', hash: 'SHA-256', salt, info }, secret, 8 * length));
}

/** @param {bigint} value @returns {[number, Bytes]} its four bits of the config byte, and the bytes that follow */
function encodeField(value) {
  if (value < 8n) return [Number(value), new Uint8Array()];
  const length = Math.ceil(value.toString(16).length / 2);
  return [EXTENDED | (length - 1), toBigEndian(value, length)];
}

/** Encodes a header (section 4.3). @param {bigint} kid @param {bigint} ctr both below 2^64 @returns {Bytes} */
export function encodeHeader(kid, ctr) {
  const [kidBits, kidBytes] = encodeField(kid);
  const [ctrBits, ctrBytes] = encodeField(ctr);
  return concat([(kidBits << 4) | ctrBits], kidBytes, ctrBytes);
}

/**
 * Decodes the header at the start of a ciphertext.
 * @param {Uint8Array} bytes
 * @returns {{kid: bigint, ctr: bigint, length: number}}
 * @throws {RangeError} if it is truncated
 */
export function decodeHeader(bytes) {
  let length = 1;
  const [kid, ctr] = [bytes[0] >> 4, bytes[0] & 0x0f].map((bits) => {
    if (bits < EXTENDED) return BigInt(bits);
    const start = length;
    length += bits - EXTENDED + 1;
    return fromBigEndian(bytes.subarray(start, length));
  });
  if (length > bytes.length) throw new RangeError('the SFrame header is truncated');
  return { kid, ctr, length };
}

/** SFrameKey is the key and salt of one key ID. */
export class SFrameKey {
  #kid;
  #key;
  #salt;

  /** @param {bigint} kid @param {CryptoKey} key @param {Bytes} salt */
  constructor(kid, key, salt) {
    this.#kid = kid;
    this.#key = key;
    this.#salt = salt;
  }

  /**
   * Derives the key and salt (section 4.4.2).
   * @param {Bytes} baseKey @param {bigint} kid
   * @param {'encrypt' | 'decrypt'} usage a key never does both (section 4.4.1)
   */
  static async derive(baseKey, kid, usage) {
    const secret = await importSecret(baseKey);
    /** @param {string} label @param {number} length */
    const expand = (label, length) => hkdf(secret, concat(utf8(label), toBigEndian(kid, 8), toBigEndian(CIPHER_SUITE, 2)), length);
    const [key, salt] = await Promise.all([expand('SFrame 1.0 Secret key ', 16), expand('SFrame 1.0 Secret salt ', NONCE_LENGTH)]);
    return new SFrameKey(kid, await crypto.subtle.importKey('raw', key, 'AES-GCM', false, [usage]), salt);
  }

  /**
   * Returns the header, the encrypted data and the tag (section 4.4.3).
   * @param {bigint} ctr must not have been used with this key @param {Bytes} metadata @param {Bytes} plaintext
   * @returns {Promise<Bytes>}
   */
  async encrypt(ctr, metadata, plaintext) {
    const header = encodeHeader(this.#kid, ctr);
    return concat(header, new Uint8Array(await crypto.subtle.encrypt(this.#parameters(ctr, header, metadata), this.#key, plaintext)));
  }

  /**
   * Returns the plaintext (section 4.4.4). It rejects if the ciphertext or the metadata is not authentic.
   * @param {Bytes} metadata @param {Bytes} ciphertext
   * @returns {Promise<Bytes>}
   */
  async decrypt(metadata, ciphertext) {
    const { ctr, length } = decodeHeader(ciphertext);
    const parameters = this.#parameters(ctr, ciphertext.subarray(0, length), metadata);
    return new Uint8Array(await crypto.subtle.decrypt(parameters, this.#key, ciphertext.subarray(length)));
  }

  /** @param {bigint} ctr @param {Bytes} header @param {Bytes} metadata @returns {AesGcmParams} */
  #parameters(ctr, header, metadata) {
    const iv = toBigEndian(ctr, NONCE_LENGTH).map((byte, i) => byte ^ this.#salt[i]);
    return { name: 'AES-GCM', iv, additionalData: concat(header, metadata) };
  }
}
