/**
 * The operator's actions on a room.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { confirmCertificate } from './certificate.js';
import { erasureText } from './erasure.js';
import { admitsAnyone } from './links.js';
import { OWN_WARNING, mayBeOwn, revoke } from './revocations.js';
import { kindOf, loadStatus } from './roomstatus.js';
import { InviteDialog } from '../shared/invites.js';
import { parseLocation } from '../shared/ui.js';
import { confirmDialog } from '../shared/widgets.js';

/** Says how the user of a session can come back after a revocation. @param {API.Session} session @param {boolean} isPublic */
function returnText({ role, claimed }, isPublic) {
  if (isPublic && role === 'viewer') return 'Anyone can watch this room, so this viewer can go on. To prevent that, make the room private under Settings.';
  return claimed ? 'This guest can come back with the same invite or password. To prevent that, revoke the invite that they used, or change the password if they used that.' : '';
}

/** Says how the user of a session can come back after a kick. @param {API.Session} session */
function reconnectText({ identity, expires }) {
  if (!identity) return 'It has no identity, so it can reconnect.';
  return expires ? 'Its user can come back with any other token. Revoke also withdraws those that they have now.' : 'Its key keeps working, so it can reconnect. To prevent that, choose Revoke.';
}

const ITEM_NAMES = { keys: 'stream key', sources: 'camera', destinations: 'destination' };

/**
 * @typedef {object} Actions each promise resolves when the action is done or canceled
 * @property {() => Promise<void>} end
 * @property {() => Promise<void>} delete
 * @property {() => Promise<void>} eraseDVR
 * @property {(change: API.RoomChange) => Promise<void>} change
 * @property {(publication: string) => Promise<Blob>} thumbnail
 * @property {(publication: string, muted: {audio: boolean, video: boolean}) => Promise<void>} mute
 * @property {(session: API.Session, label: string) => Promise<void>} kick
 * @property {(session: API.Session, label: string) => Promise<void>} revoke
 * @property {(base: string, viewOnly?: boolean) => Promise<void>} invite without viewOnly, the user chooses
 * @property {(room: API.Room) => void} links
 * @property {() => Promise<void>} edit
 * @property {() => Promise<void>} newKey
 * @property {() => Promise<void>} addCamera
 * @property {(source: API.Remote) => Promise<void>} editCamera
 * @property {() => Promise<void>} wall
 * @property {(edited?: API.Remote) => Promise<void>} restream
 * @property {(destination: API.Remote) => Promise<void>} toggle
 * @property {(kind: API.RemoteKind, remote: API.Remote) => Promise<void>} trust
 * @property {(kind: keyof typeof ITEM_NAMES, id: string, label: string, use?: string) => Promise<void>} deleteItem use says what the deletion ends
 */

/** @param {import('./admin.js').Page} page @param {import('./rooms.js').Dialogs} dialogs @param {string} room @returns {Actions} */
export function roomActions(page, dialogs, room) {
  const { api, run, navigate } = page;
  /** Titles need not be unique, so a question has the name too. */
  const describe = async () => {
    const title = await api.title(room);
    return title === room ? room : `${title} (${room})`;
  };
  /** @param {API.Session} session */
  const caveatFor = async (session) => returnText(session, admitsAnyone((await api.room(room)).room, page.me));
  /** @type {Actions} */
  const actions = {
    change: (change) => run(() => api.change(room, change)),
    end: async () => {
      const effect = 'Everyone is disconnected, and a recording stops. The room keeps its settings, invites and stored video.';
      if (await confirmDialog(`End ${await describe()}?`, effect, 'End for everyone')) await run(() => api.end(room), `Ended ${room}.`);
    },
    delete: async () => {
      const effect = 'Everyone is disconnected, and the room’s settings, invites, stream keys, sources and destinations are deleted. This cannot be undone.';
      if (!await confirmDialog(`Delete ${await describe()}?`, `${effect}\n\n${await erasureText(api, room)}`, 'Delete the room')) return;
      await run(async () => {
        await api.deleteRoom(room);
        if (parseLocation('').query.has('room')) navigate('admin');
      }, `Deleted ${room}.`);
    },
    eraseDVR: async () => dialogs.erase.open(room, await describe()),
    thumbnail: (publication) => api.thumbnail(room, publication),
    mute: (publication, muted) => run(() => api.mute(room, publication, muted)),
    kick: (session, label) => run(async () => {
      const caveat = await caveatFor(session) || reconnectText(session);
      if (await confirmDialog(`Kick ${label}?`, `The session ends at once. ${caveat}`, 'Kick')) await api.kick(room, session.id);
    }),
    revoke: (session, label) => run(async () => {
      const { identity = '', claimed } = session;
      const key = claimed ? undefined : (await api.streamKeys(room)).items.find((other) => other.identity === identity);
      if (key) return actions.deleteItem('keys', key.id, key.name || 'Unnamed key', 'This encoder uses it, and its stream ends at once.');
      const effect = `Every session of the identity “${identity}” in this room ends, and its present tokens stop working here. You can undo that under Revocations.`;
      const warning = mayBeOwn({ identity }, page.me) ? OWN_WARNING : '';
      const caveat = await caveatFor(session);
      const text = [effect, caveat, warning].filter(Boolean).join(' ');
      if (await confirmDialog(`Revoke the access of ${label}?`, text, 'Revoke')) await revoke(api, { identity, room }, caveat);
    }),
    invite: (base, viewOnly = false) => run(async () => {
      const [{ room: settings }, status] = await Promise.all([api.room(room), loadStatus(api, room)]);
      const kind = kindOf(settings, status);
      new InviteDialog({
        api, base, room, roomTitle: settings.title || room, viewOnly, suggestsViewOnly: kind !== 'meeting', lasting: kind === 'camera',
        pages: viewOnly ? ['play', 'embed'] : ['meet', 'play', 'publish', 'embed'],
      }).open();
    }),
    links: (settings) => dialogs.links.open(settings),
    edit: () => run(async () => dialogs.form.open(await api.room(room))),
    newKey: () => run(() => dialogs.key.open(room)),
    addCamera: () => run(() => dialogs.camera.add(room)),
    editCamera: (source) => run(async () => dialogs.camera.edit((await api.room(room)).room, source)),
    wall: () => run(() => dialogs.wall.open()),
    restream: async (edited) => dialogs.restream.open(room, edited),
    toggle: ({ name, enabled }) => run(() => api.changeRemote(room, 'destinations', name, { enabled: !enabled })),
    trust: async (kind, remote) => {
      if (await confirmCertificate(remote)) await run(() => api.changeRemote(room, kind, remote.name, { fingerprint: remote.seen_fingerprint }));
    },
    deleteItem: async (kind, id, label, use = 'A stream that uses it ends at once.') => {
      const effect = `${use} Stored video stays. This cannot be undone.`;
      if (await confirmDialog(`Delete the ${ITEM_NAMES[kind]} “${label}”?`, effect, 'Delete')) await run(() => api.deleteItem(room, kind, id), `Deleted ${label}.`);
    },
  };
  return actions;
}
