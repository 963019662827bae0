/**
 * Raised hands. A hand is the number `hand` in a participant's attributes, which is larger than
 * those of the hands that were up already. A user who cannot see the hands of the audience takes
 * the gateway's time, so the order does not depend on the clocks of devices.
 * @module
 */
import { drawButton } from './switches.js';
import { dismiss, toast } from './toasts.js';
import { $ } from '../shared/ui.js';

/** @typedef {import('../../types/sluice.js').Participant} Person */

/** @param {Person} person */
const rankOf = ({ attributes }) => (Number.isSafeInteger(attributes.hand) ? Number(attributes.hand) : 0);

/** @param {readonly Person[]} everyone @returns {Person[]} those with a raised hand, the earliest first */
export const raisedHands = (everyone) => everyone.filter(({ attributes }) => attributes.hand).sort((a, b) => rankOf(a) - rankOf(b));

/** Connects the button that raises the user's hand, and reports the hands of others. @param {import('./meeting.js').Meeting} meeting */
export function offerHand(meeting) {
  /** @type {Set<string> | null} IDs of the people whose hand is up; null before the snapshot */
  let before = null;
  let raised = false;
  let lowering = false; // the user has asked for it
  let clockOffsetMs = 0; // of the gateway
  meeting.onCall('event', ({ detail: { type, time } }) => {
    if (type === 'snapshot' && time) clockOffsetMs = Date.parse(time) - Date.now();
  });
  meeting.on('start', () => {
    before = null;
    raised = false;
    drawButton('hand', false, 'Raise hand');
  });
  $('hand').addEventListener('click', () => {
    const { call } = meeting;
    if (!call) return;
    lowering = raised;
    const seesAll = call.grants.includes('publish') || call.grants.includes('moderate');
    const highest = Math.max(seesAll ? 0 : Date.now() + clockOffsetMs, ...call.participants.map(rankOf));
    call.setAttributes({ hand: raised ? null : Math.min(highest + 1, Number.MAX_SAFE_INTEGER) });
  });
  meeting.on('draw', (call) => {
    const [own] = call.participants;
    if (own.connections.length === 0) return;
    if (raised && !own.attributes.hand && !lowering) toast('hand', 'A moderator lowered your hand.');
    raised = Boolean(own.attributes.hand);
    drawButton('hand', raised, raised ? 'Lower hand' : 'Raise hand');
    const others = raisedHands(call.participants).filter(({ local }) => !local);
    const newest = others.findLast(({ id }) => before && !before.has(id));
    if (newest) toast('hands', `${newest.name} raised a hand.${newest.canPublish ? '' : ' To speak, they need an invite that is not view only.'}`);
    if (others.length === 0) dismiss('hands');
    before = new Set(others.map(({ id }) => id));
  });
}
