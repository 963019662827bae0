/**
 * Derives the participants and publications of the public Room from a call.
 * @module
 */
/** @import { Participant, RoomPublication } from '../../../types/sluice.js' */
/** @import { Call } from './call.js' */
/** @import { CallMonitor } from './monitor.js' */
import { isScreen, labelOf, people } from './roster.js';

/** @typedef {{participants: readonly Participant[], publications: readonly RoomPublication[]}} Model */

/** @param {Call} call @param {CallMonitor} monitor @returns {Model} */
export function modelOf(call, monitor) {
  const { room, key } = call;
  const everyone = people(room);
  const me = everyone.find((person) => person.key === key)
    ?? { key, name: call.name, camera: null, screen: null, sessions: [], participants: [], state: {}, microphone: true, videoOn: true };
  const publications = publicationsOf(call, monitor, me.name);
  const senders = new Set(room.participants.filter((p) => p.grants.includes('publish')).map((p) => p.participant));
  const proved = new Set([...room.participants, ...room.sessions].filter(({ claimed }) => !claimed).map(({ identity }) => identity));
  const participants = [me, ...everyone.filter((person) => person !== me)].map((person) => {
    const local = person === me;
    /** @param {'camera' | 'screen'} source */
    const published = (source) => publications.get(local ? call.nameOf(source) : person[source]?.publication ?? '') ?? null;
    const tab = local ? room.participants.find((p) => p.participant === call.participant) : undefined;
    return {
      id: person.key, identity: proved.has(person.key) ? person.key : '', name: person.name, local,
      canPublish: local ? call.can('publish') : person.participants.some((id) => senders.has(id)),
      camera: published('camera'), screen: published('screen'),
      attributes: (tab ?? person).state, connections: person.participants, sessions: person.sessions,
    };
  });
  return { participants, publications: [...publications.values()] };
}

/** @param {Call} call @param {CallMonitor} monitor @param {string} ownName @returns {Map<string, RoomPublication>} by name, the user's first */
function publicationsOf(call, { speaking, grades }, ownName) {
  const { room } = call;
  const listed = new Map(room.publications.map((p) => [p.publication, p]));
  const senders = new Map(people(room).flatMap((person) => [[person.camera, person], [person.screen, person]]));
  const own = call.publishers;
  return new Map([...own.keys(), ...[...listed.keys()].filter((id) => !call.isOwn(id))].map((id) => {
    const [publication, local, screen] = [listed.get(id), own.has(id), isScreen(id)];
    const sender = publication && senders.get(publication);
    const reported = local ? call.enabled : { audio: sender?.microphone ?? true, video: sender?.videoOn ?? true };
    return [id, {
      id, local,
      name: local ? ownName : sender?.name ?? (publication?.name || labelOf(id)),
      source: screen ? 'screen' : 'camera',
      live: publication !== undefined,
      enabled: screen ? { audio: true, video: true } : reported,
      muted: publication?.muted ?? { audio: false, video: false },
      speaking: id === speaking,
      paused: call.players.get(id)?.layers.paused ?? false,
      direct: call.receiver.sources.has(id),
      quality: grades.get(id) ?? null,
      cause: room.quality[publication?.session ?? '']?.cause ?? '',
      warning: (id === room.program && own.get(id)?.warning?.title) || '',
    }];
  }));
}
