/**
 * The Invite buttons of a call. They create invites or, for a user who may not, show the plain link.
 * @module
 */
import { InviteDialog, canInvite } from '../shared/invites.js';
import { pageLink } from '../shared/links.js';
import { $, $input, copyOnClick, setText, show } from '../shared/ui.js';

/** @param {import('./meeting.js').Meeting} meeting @param {import('./host.js').Host} host */
export function offerInvites(meeting, host) {
  const { api, base, room } = meeting;
  if (meeting.dialing) return; // only those who were called can enter
  show($('invite-others'), true);
  // Without a token the node has no authentication, and the plain link is enough.
  const mayInvite = () => meeting.token !== '' && canInvite(host.grants);
  for (const id of ['copy-link', 'copy-call-link']) copyOnClick($(id), () => pageLink(base, 'meet', room));
  for (const id of ['invite', 'open-invites', 'invite-others']) {
    $(id).addEventListener('click', () => {
      $input('call-link').value = pageLink(base, 'meet', room);
      if (mayInvite()) new InviteDialog({ api, base, room, pages: ['meet'], isMeeting: true }).open();
      else $('link-dialog', HTMLDialogElement).showModal();
    });
  }
  meeting.on('draw', (call) => {
    const { token, credentials, query } = meeting;
    const withPassword = $input('password').value !== '' && !token;
    const linkWorks = withPassword || (!token && !credentials.invite && !query.has('identity'));
    const hint = !linkWorks ? 'A moderator can invite others.' : withPassword ? 'Others need the link and the password.' : 'Anyone with the link can join.';
    for (const id of ['invite', 'open-invites']) show($(id), mayInvite());
    for (const id of ['copy-link', 'link-field']) show($(id), linkWorks);
    setText($('alone-hint'), mayInvite() ? '' : hint);
    setText($('link-hint'), [hint, call.info.locked && 'The room is locked now.', call.info.waitingRoom && 'They wait until a moderator admits them.'].filter(Boolean).join(' '));
  });
}
