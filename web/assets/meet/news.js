/**
 * Tells the user what changes in a call: messages, arrivals, the lock, the waiting room and recordings.
 * @module
 */
import { announce } from './status.js';
import { changes, marksGuests, people } from '../client/room/roster.js';
import { $, show } from '../shared/ui.js';

/**
 * @param {import('./meeting.js').Meeting} meeting @param {import('./panel.js').Panel} panel
 * @param {import('./encryption.js').CallEncryption} encryption
 */
export function reportChanges(meeting, panel, encryption) {
  /** @type {import('../client/room/roster.js').Room | null} */
  let previous = null;
  meeting.on('start', () => { previous = null; });
  meeting.onCall('room', (_, call) => {
    const { room } = call;
    const before = previous?.known ? previous : null;
    if (room === previous) return;
    if (before) announce(describe(call, before));
    drawRecorded(room);
    if (room.messages !== previous?.messages) {
      const isNew = before !== null && room.messages.at(-1) !== before.messages.at(-1);
      encryption.decrypt(room.messages).then((messages) => {
        panel.messages(messages, (message) => call.isMine(message), !before, marksGuests(room));
        const last = messages.at(-1);
        // An open chat is a live region of its own.
        if (isNew && panel.open !== 'chat' && last && !call.isMine(last)) announce([`Message: ${last.data.text}`]);
      });
    }
    previous = room;
  });
}

/** @param {import('../client/room/call.js').Call} call @param {import('../client/room/roster.js').Room} before @returns {string[]} */
function describe(call, before) {
  const { room } = call;
  const sentences = changes(people(before), people(room), call.key);
  if (before.locked !== room.locked) sentences.push(room.locked ? 'The room is locked.' : 'The room is open again.');
  if (before.waitingRoom !== room.waitingRoom) sentences.push(`The waiting room is ${room.waitingRoom ? 'on' : 'off'}.`);
  return sentences;
}

/**
 * Shows the recording badge and announces changes, also to a user who joins during a recording.
 * @param {import('../client/room/roster.js').Room} room
 */
function drawRecorded({ recordings }) {
  const recorded = recordings.length > 0;
  if (recorded === $('recorded').hidden) announce([recorded ? 'This call is being recorded.' : 'The recording has stopped.']);
  show($('recorded'), recorded);
}
