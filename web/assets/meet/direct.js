/**
 * Direct connections on the /meet page, and the badge that shows them.
 * @module
 */
import { Direct } from '../client/direct/direct.js';
import { bitrateText } from '../client/format.js';
import { $, setText, show } from '../shared/ui.js';

/** @param {import('./meeting.js').Meeting} meeting */
export function connectDirectly(meeting) {
  /** @type {Direct | null} */
  let direct = null;
  meeting.on('start', (call) => {
    if (!meeting.membership) return;
    direct = new Direct(call, meeting.membership);
    direct.addEventListener('change', () => drawBadge(direct));
  });
  meeting.on('end', () => {
    direct?.stop();
    direct = null;
    drawBadge(null);
  });
}

/** Shows whether media travels directly, and what that costs the user's uplink. @param {Direct | null} direct */
function drawBadge(direct) {
  const paths = direct?.paths ?? [];
  const { copies = 0, bitrate = 0 } = direct?.meter ?? {};
  const visible = paths.some(({ path }) => path === 'direct') || (copies > 0 && direct?.plan.mode === 'direct');
  show($('direct'), visible);
  if (!visible) return;
  const partly = paths.some(({ path }) => path !== 'direct');
  setText($('direct-state'), partly ? 'Partly direct' : 'Direct');
  setText($('direct-uplink'), copies > 1 ? `${copies} × ${bitrateText(bitrate)}` : '');
  $('direct').title = [
    partly ? 'Some media travels between the browsers, and the rest through the server.' : 'Media travels between the browsers, not through the server.',
    'The participants can see each other’s IP addresses.',
    copies > 1 ? `You send to each of ${copies} people separately, ${bitrateText(copies * bitrate)} in all.` : '',
  ].join(' ').trim();
}
