/**
 * Derives the tiles and the participant list of a call.
 * @module
 */
/** @import { Room, RoomPublication } from '../../types/sluice.js' */
/** @import { View } from './tiles/tiles.js' */

const NOT_MUTED = { audio: false, video: false };

const GRADES = {
  measuring: { bars: 3, text: 'Measuring' }, good: { bars: 3, text: 'Good' }, fair: { bars: 2, text: 'Fair' },
  poor: { bars: 1, text: 'Poor' }, lost: { bars: 0, text: 'Reconnecting' },
};

/** The IDs of the user's own tiles. They cannot collide with publication names. */
export const SELF = { camera: ':camera', screen: ':screen' };

/**
 * @typedef {object} LocalState the user's local state
 * @property {string} name
 * @property {boolean} microphone
 * @property {boolean} videoOn
 * @property {boolean} sharing
 * @property {boolean} [viewOnly] the user may not publish and has no tile
 */

/** @param {string} id @param {string} name @param {RoomPublication | null} publication @returns {View} */
function viewOf(id, name, publication) {
  const { source = 'camera', enabled, muted = NOT_MUTED, speaking = false, paused = false, direct, quality } = publication ?? {};
  return {
    id, slot: id, name, kind: source, own: false, microphone: Boolean(enabled?.audio), videoOn: Boolean(enabled?.video), hand: false,
    muted, speaking, paused, direct, grade: quality ? GRADES[quality] : null,
  };
}

/**
 * Returns the tiles of a call: the user's first, then the others in joining order. A participant who may publish but
 * does not has a placeholder.
 * @param {Pick<Room, 'participants' | 'publications'>} call
 * @param {LocalState} own
 * @returns {View[]}
 */
export function viewsOf({ participants: [me, ...others], publications }, own) {
  /** @param {'camera' | 'screen'} kind */
  const ownView = (kind) => ({ ...viewOf(SELF[kind], 'You', me[kind]), person: own.name, kind, own: true, videoOn: true });
  /** @param {RoomPublication} publication */
  const remoteView = (publication) => viewOf(publication.id, publication.name, publication);
  const remaining = new Set(publications.filter(({ local }) => !local));
  /** @type {View[]} */
  const views = own.viewOnly ? [] : [{ ...ownView('camera'), microphone: own.microphone, videoOn: own.videoOn, hand: Boolean(me.attributes.hand) }];
  if (own.sharing) views.push(ownView('screen'));
  for (const { id, name, camera, screen, attributes, canPublish } of others) {
    const personal = { slot: `:person:${id}`, hand: Boolean(attributes.hand) };
    if (camera && remaining.delete(camera)) views.push({ ...remoteView(camera), ...personal });
    else if (canPublish) views.push({ ...viewOf(personal.slot, name, null), ...personal, placeholder: true });
    if (screen && remaining.delete(screen)) views.push(remoteView(screen));
  }
  // One identity may have more publications than a camera and a screen.
  return [...views, ...[...remaining].map(remoteView)];
}

/**
 * Returns the entries of the participant list.
 * @param {Pick<Room, 'participants'>} call @param {LocalState} own @param {View[]} views
 */
export function peopleOf({ participants: [me, ...others] }, own, views) {
  const byId = new Map(views.map((view) => [view.id, view]));
  const entries = others.map(({ id, name, camera, screen }) => {
    const note = camera?.cause ? `their side: ${camera.cause.replaceAll('-', ' ')}` : '';
    return { key: id, name, own: false, views: [camera, screen].flatMap((publication) => byId.get(publication?.id ?? '') ?? []), note };
  });
  return [{ key: me.id, name: own.name, own: true, views: views.filter((view) => view.own), note: '' }, ...entries];
}
