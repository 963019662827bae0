/**
 * Tests of the encryption modules. An end-to-end test imports this file in Chromium.
 * @module
 */
import { CallKey, generateKey, isKey } from '../assets/client/encryption/key.js';
import { decryptFrame, encryptFrame } from '../assets/client/encryption/frame.js';
import { withoutStrayAttributes } from '../assets/client/encryption/encryption.js';
import { SFrameKey, decodeHeader, encodeHeader, utf8 } from '../assets/client/encryption/sframe.js';

/** @param {string} hex */
const bytes = (hex) => Uint8Array.from(hex.match(/../g) ?? [], (pair) => Number.parseInt(pair, 16));
/** @param {Uint8Array} data */
const hex = (data) => [...data].map((byte) => byte.toString(16).padStart(2, '0')).join('');
/** @param {() => Promise<Uint8Array>} operation */
const outcome = (operation) => Promise.resolve().then(operation).then(hex, () => 'rejected');

/** @type {string[]} */
const failures = [];

/** @param {string} name @param {unknown} got @param {unknown} want */
function equal(name, got, want) {
  if (String(got) !== String(want)) failures.push(`${name}: got ${got}, want ${want}`);
}

/** @returns {Promise<string[]>} failures */
export async function run() {
  for (const test of [headers, encryption, keys, nonces, frames, chat, descriptions]) await test();
  return failures;
}

/** The values are test vectors of RFC 9605, appendix C.1. */
function headers() {
  /** @type {[bigint, bigint, string][]} */
  const vectors = [
    [0x0001000000000000n, 0x0n, 'e001000000000000'],
    [0x0001000000000000n, 0x1n, 'e101000000000000'],
    [0x0001000000000000n, 0xffn, 'e801000000000000ff'],
    [0x0001000000000000n, 0x100n, 'e9010000000000000100'],
    [0x00ffffffffffffffn, 0xffffn, 'e9ffffffffffffffffff'],
    [0x00ffffffffffffffn, 0x10000n, 'eaffffffffffffff010000'],
    [0x0100000000000000n, 0x0n, 'f00100000000000000'],
    [0x0100000000000000n, 0xffffffffn, 'fb0100000000000000ffffffff'],
    [0x0100000000000000n, 0x100000000n, 'fc01000000000000000100000000'],
    [0xffffffffffffffffn, 0x1n, 'f1ffffffffffffffff'],
    [0xffffffffffffffffn, 0x10000000000n, 'fdffffffffffffffff010000000000'],
    [0xffffffffffffffffn, 0x1000000000000n, 'feffffffffffffffff01000000000000'],
    [0xffffffffffffffffn, 0xffffffffffffffffn, 'ffffffffffffffffffffffffffffffffff'],
  ];
  for (const [kid, ctr, header] of vectors) {
    equal(`encode ${kid} ${ctr}`, hex(encodeHeader(kid, ctr)), header);
    equal(`decode ${header}`, Object.values(decodeHeader(bytes(header))), [kid, ctr, header.length / 2]);
  }
  // Not from the RFC: the largest values that fit in the config byte, and the smallest that do not.
  equal('short header', hex(encodeHeader(7n, 7n)), '77');
  equal('extended header', hex(encodeHeader(8n, 8n)), '880808');
}

/** The values are the test vector of RFC 9605, appendix C.3, for the cipher suite 0x0004. */
async function encryption() {
  const baseKey = bytes('000102030405060708090a0b0c0d0e0f');
  const [metadata, plaintext] = [utf8('IETF SFrame WG'), utf8('draft-ietf-sframe-enc')];
  const ciphertext = '9901234567b7412c2513a1b66dbb48841bbaf17f598751176ad847681a69c6d0b091c07018ce4adb34eb';
  const [sender, receiver] = [await SFrameKey.derive(baseKey, 0x123n, 'encrypt'), await SFrameKey.derive(baseKey, 0x123n, 'decrypt')];
  equal('encrypt', hex(await sender.encrypt(0x4567n, metadata, plaintext)), ciphertext);
  equal('decrypt', hex(await receiver.decrypt(metadata, bytes(ciphertext))), hex(plaintext));
  equal('other metadata', await outcome(() => receiver.decrypt(utf8('IETF'), bytes(ciphertext))), 'rejected');
  equal('encrypt with a key for decryption', await outcome(() => receiver.encrypt(0n, metadata, plaintext)), 'rejected');
}

async function keys() {
  const text = generateKey();
  equal('a new key', [isKey(text), text === generateKey()], [true, false]);
  for (const bad of ['', text.slice(1), `${text}A`, `${text}\n`, `+${text.slice(1)}`, `${text.slice(0, -1)}B`]) equal(`the key "${bad}"`, isKey(bad), false);
  /** @param {string} key @param {string} room */
  const code = async (key, room) => (await CallKey.parse(key, room)).code();
  const own = await code(text, 'a');
  equal('the form of a code', /^\d{4} \d{4} \d{4}$/.test(own), true);
  equal('codes', [await code(text, 'a'), await code(text, 'b'), await code(generateKey(), 'a')].map((other) => other === own), [true, false, false]);
}

async function nonces() {
  const key = await CallKey.parse(generateKey(), 'a');
  const senders = [key.encryptor('media'), key.encryptor('media')];
  const all = await Promise.all(Array.from({ length: 40 }, (_, i) => senders[i % 2](bytes(''), new Uint8Array(16))));
  const keystreams = all.map((ciphertext) => hex(ciphertext.subarray(decodeHeader(ciphertext).length, -16)));
  equal('distinct keystreams of concurrent senders', new Set(keystreams).size, all.length);
  const decrypt = key.decryptor('media');
  const plain = await Promise.all(all.map((ciphertext) => outcome(() => decrypt(bytes(''), ciphertext))));
  equal('one receiver, alternating senders', [...new Set(plain)], '00'.repeat(16));
}

async function frames() {
  const [key, other] = [await CallKey.parse(generateKey(), 'a'), await CallKey.parse(generateKey(), 'a')];
  const [encrypt, decrypt] = [key.encryptor('media'), key.decryptor('media')];
  for (const [name, kind, frame, prefix] of [
    ['keyframe', 'video', '5042009d012a80026801c0ffee', 'f0ffff9d012a80026801'],
    ['delta frame', 'video', '310500c0ffeec0ffeec0ffee', 'f1ffff'],
    ['another codec', 'video', '000000016742c01ec0ffee', 'f1ffff'],
    ['audio', 'audio', '78c0ffee', 'fb00'],
  ]) {
    const sent = await encryptFrame(encrypt, kind, bytes(frame));
    /** @param {Uint8Array<ArrayBuffer>} data */
    const receive = (data, cipher = decrypt, as = kind) => outcome(() => decryptFrame(cipher, as, data));
    equal(`${name}: prefix`, hex(sent).slice(0, prefix.length), prefix);
    equal(`${name}: decrypted`, await receive(sent), frame);
    equal(`${name}: plain`, await receive(bytes(frame)), 'rejected');
    equal(`${name}: other key`, await receive(sent, other.decryptor('media')), 'rejected');
    equal(`${name}: chat key`, await receive(sent, key.decryptor('chat')), 'rejected');
    equal(`${name}: other kind`, await receive(sent, decrypt, kind === 'audio' ? 'video' : 'audio'), 'rejected');
    for (const [i, byte] of sent.entries()) {
      equal(`${name}: byte ${i} changed`, await receive(sent.with(i, byte ^ 1)), 'rejected');
      equal(`${name}: cut at ${i}`, await receive(sent.slice(0, i)), 'rejected');
    }
  }
}

async function chat() {
  const [key, other] = [await CallKey.parse(generateKey(), 'a'), await CallKey.parse(generateKey(), 'a')];
  const sent = await key.encryptText('Grüße 👋');
  equal('chat', await key.decryptText(sent), 'Grüße 👋');
  equal('the same text again', sent === await key.encryptText('Grüße 👋'), false);
  equal('chat with another key', await other.decryptText(sent), '[Encrypted with another key]');
  equal('malformed chat', await key.decryptText('sframe:%'), '[Encrypted with another key]');
  equal('plain chat', await key.decryptText('hello'), '[Not encrypted] hello');
}

function descriptions() {
  const kept = 'v=0\r\nm=audio 9 RTP/SAVPF 109\r\na=fmtp:109 stereo=1\r\nm=video 9 RTP/SAVPF 120\r\na=rtcp-fb:120 nack\r\na=rtcp-fb:* ccm fir\r\n';
  equal('stray attributes', withoutStrayAttributes(`${kept}a=rtcp-fb:109 nack\r\na=fmtp:9 x=1\r\n`), kept);
}
