/**
 * Raised hands. A hand is the number `hand` in a participant's state, which is larger than
 * those of the hands that were up already. The order therefore does not depend on clocks.
 * @module
 */
import { drawButton } from './sender.js';
import { people } from '../client/room/roster.js';
import { dismiss, toast } from './toasts.js';
import { $ } from '../shared/ui.js';

/** @typedef {import('../client/room/roster.js').Person} Person */

/** @param {Person} person */
const rankOf = ({ state }) => (Number.isSafeInteger(state.hand) ? Number(state.hand) : 0);

/** @param {Person[]} everyone @returns {Person[]} those with a raised hand, the earliest first */
export const raisedHands = (everyone) => everyone.filter(({ state }) => state.hand).sort((a, b) => rankOf(a) - rankOf(b));

/** Connects the button that raises the user's hand, and reports the hands of others. @param {import('./meeting.js').Meeting} meeting */
export function offerHand(meeting) {
  /** @type {Set<string> | null} keys of the people whose hand is up; null before the snapshot */
  let before = null;
  let raised = false;
  let lowering = false; // the user has asked for it
  meeting.on('start', () => {
    before = null;
    raised = false;
    drawButton('hand', false, 'Raise hand');
  });
  $('hand').addEventListener('click', () => {
    const { call } = meeting;
    if (!call) return;
    lowering = raised;
    call.setState({ hand: raised ? null : Math.min(Math.max(0, ...people(call.room).map(rankOf)) + 1, Number.MAX_SAFE_INTEGER) });
  });
  meeting.on('draw', (call) => {
    const own = call.room.participants.find(({ participant }) => participant === call.participant);
    if (!own) return;
    if (raised && !own.state.hand && !lowering) toast('hand', 'A moderator lowered your hand.');
    raised = Boolean(own.state.hand);
    drawButton('hand', raised, raised ? 'Lower hand' : 'Raise hand');
    const others = raisedHands(people(call.room)).filter(({ key }) => key !== call.key);
    const newest = others.findLast(({ key }) => before && !before.has(key));
    if (newest) toast('hands', `${newest.name} raised a hand.`);
    if (others.length === 0) dismiss('hands');
    before = new Set(others.map(({ key }) => key));
  });
}
