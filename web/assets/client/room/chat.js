/**
 * Turns the messages of a call into those of the public Room.
 * @module
 */
import { authorOf, marksGuests } from './roster.js';

/**
 * Reports each chat message once, in order and decrypted. The snapshot after a reconnect repeats some.
 * @param {import('./call.js').Call} call @param {import('../encryption/key.js').CallKey | null} key
 * @param {(message: import('../../../types/sluice.js').ChatMessage) => void} onMessage
 */
export function followChat(call, key, onMessage) {
  let before = call.room;
  let reported = Promise.resolve();
  call.on('event', () => {
    const { known, messages } = before;
    before = call.room;
    if (call.room.messages === messages) return;
    const seen = new Set(messages.map(({ data }) => data.id));
    for (const message of call.room.messages.filter(({ data }) => !seen.has(data.id))) {
      const { time, data: { id, text = '' } } = message;
      const fields = { id, time, name: authorOf(message, marksGuests(call.room)), local: call.isMine(message), history: !known };
      const plain = key ? key.decryptText(text) : text;
      reported = reported.then(async () => onMessage({ ...fields, text: await plain }));
    }
  });
}
