/**
 * Pure functions that derive a room's participants and publications from its snapshot and later events. The same events
 * give the same roster on every page.
 * @module
 */

const SCREEN_SUFFIX = '-screen';
const MAX_MESSAGES = 300; // limits memory, as a page may stay open for days
const MAX_STATES = 200; // any client that can send messages can send any number of states

/** The kind of message with which a client that is not a listed participant announces its microphone and camera state. */
export const STATE_KIND = 'meet.state';

/**
 * @typedef {object} Publication
 * @property {string} publication its name
 * @property {string} session public id of its publisher's session
 * @property {string} [identity]
 * @property {string} [name] its publisher's display name
 * @property {string} whep its WHEP URL
 * @property {{audio: boolean, video: boolean}} muted by a moderator
 *
 * @typedef {object} RoomSession
 * @property {string} session public id
 * @property {string} role
 * @property {string} [publication]
 * @property {string} [identity]
 * @property {string} [name]
 * @property {boolean} [claimed] no token proves the identity
 * @property {string} [cause] why it left
 *
 * @typedef {object} Participant a tab or program that is listed while its event stream is open
 * @property {string} participant its id
 * @property {string} [identity]
 * @property {string} [name]
 * @property {boolean} [claimed] no token proves the identity
 * @property {string[]} grants
 * @property {Record<string, unknown>} state self-reported
 * @property {string} [cause] why it left
 *
 * @typedef {object} Message
 * @property {'message'} type
 * @property {string} time
 * @property {{id: string, kind: string, identity?: string, claimed?: boolean, name?: string, from?: string, to?: string, text?: string, body?: Record<string, unknown> | null}} data
 *
 * @typedef {Partial<Pick<Room, 'locked' | 'program' | 'recordings' | 'sessions' | 'participants' | 'publications' | 'speakers' | 'messages' | 'unlisted'>> & {waiting_room?: boolean}} Snapshot
 *
 * @typedef {Message
 *   | {type: 'snapshot', data: Snapshot}
 *   | {type: 'session.joined' | 'session.left', data: RoomSession}
 *   | {type: `participant.${'joined' | 'changed' | 'left'}`, data: Participant}
 *   | {type: 'participant.self', data: {participant: string}}
 *   | {type: `publication.${'started' | 'muted' | 'stopped'}`, data: Publication}
 *   | {type: 'quality.changed', data: {session: string, state: string, cause?: string | null}}
 *   | {type: 'dvr.changed', data: {state: string}}
 *   | {type: 'speakers.changed', data: {publications: string[]}}
 *   | {type: 'unlisted.changed', data: {unlisted: number}}
 *   | {type: 'program.changed', data: {publication: string | null}}
 *   | {type: 'room.changed' | 'room.ended', data: {locked?: boolean, waiting_room?: boolean}}
 *   | {type: `recording.${'started' | 'stopped' | 'ready' | 'failed' | 'composed'}`, data: {recording: string}}} RoomEvent
 *
 * @typedef {object} Room the page's view of a room
 * @property {boolean} known a snapshot has arrived
 * @property {boolean} ended
 * @property {boolean} locked
 * @property {boolean} waitingRoom
 * @property {string} program the publication for viewers that name none, or ''
 * @property {{recording: string, share?: boolean}[]} recordings in progress
 * @property {RoomSession[]} sessions in joining order
 * @property {Participant[]} participants in joining order
 * @property {number} unlisted the people who are hidden from a user who can neither publish nor moderate
 * @property {Publication[]} publications in starting order
 * @property {string[]} speakers the publications in which someone speaks, loudest first
 * @property {Message[]} messages oldest first
 * @property {Record<string, {state: string, cause: string | null}>} quality by session
 * @property {Record<string, {name: string, microphone: boolean, camera: boolean}>} states self-reported state, by person key
 */

/** @returns {Room} */
export function emptyRoom() {
  return { known: false, ended: false, locked: false, waitingRoom: false, program: '', recordings: [], sessions: [], participants: [], unlisted: 0, publications: [], speakers: [], messages: [], quality: {}, states: {} };
}

/** @template T @param {T[]} list @param {keyof T} key @param {T} item @returns {T[]} the list with the item replaced or appended */
function upsert(list, key, item) {
  const at = list.findIndex((other) => other[key] === item[key]);
  return at < 0 ? [...list, item] : list.with(at, item);
}

/** @template T @param {T[]} list @param {keyof T} key @param {unknown} value @returns {T[]} */
const without = (list, key, value) => list.filter((other) => other[key] !== value);

/** @template T @param {T[] | undefined} value @returns {T[]} */
const asArray = (value) => (Array.isArray(value) ? value : []);

/** @param {Publication} data @returns {Publication} */
function publicationOf(data) {
  return { ...data, muted: { audio: Boolean(data.muted?.audio), video: Boolean(data.muted?.video) } };
}

/** @param {Message} event @returns {boolean} */
const isChat = (event) => event.data?.kind === 'chat' && typeof event.data.text === 'string';

/** @param {Message['data']['body']} body */
const stateOf = (body) => ({
  name: typeof body?.name === 'string' ? body.name.slice(0, 60) : '', microphone: body?.microphone !== false, camera: body?.camera !== false,
});

/** @param {Room['states']} states @param {Message} event @returns {Room['states']} */
function withState(states, { data }) {
  const body = data?.body;
  const key = data?.identity || body?.publication;
  if (data?.kind !== STATE_KIND || typeof key !== 'string') return states;
  const { [key]: _, ...others } = states;
  const entries = [...Object.entries(others), [key, stateOf(body)]];
  return Object.fromEntries(entries.slice(-MAX_STATES));
}

/**
 * Returns the room after an event. Unknown events change nothing.
 * @param {Room} room
 * @param {RoomEvent} event
 * @returns {Room}
 */
export function reduce(room, event) {
  const { type, data } = event;
  switch (type) {
    case 'snapshot':
      return {
        ...emptyRoom(),
        known: true,
        locked: Boolean(data.locked),
        waitingRoom: Boolean(data.waiting_room),
        program: data.program ?? '',
        recordings: asArray(data.recordings),
        sessions: asArray(data.sessions),
        participants: asArray(data.participants),
        unlisted: data.unlisted ?? 0,
        publications: asArray(data.publications).map(publicationOf),
        speakers: asArray(data.speakers),
        messages: asArray(data.messages).filter(isChat).slice(-MAX_MESSAGES),
        // Keep earlier states, which may have dropped out of the message history.
        states: asArray(data.messages).reduce(withState, room.states),
      };
    case 'session.joined':
      return { ...room, sessions: upsert(room.sessions, 'session', data) };
    case 'session.left': {
      const { [data.session]: _, ...quality } = room.quality;
      return { ...room, sessions: without(room.sessions, 'session', data.session), quality };
    }
    case 'participant.joined':
    case 'participant.changed':
      return { ...room, participants: upsert(room.participants, 'participant', data) };
    case 'participant.left':
      return { ...room, participants: without(room.participants, 'participant', data.participant) };
    case 'unlisted.changed':
      return { ...room, unlisted: data.unlisted };
    case 'publication.started':
      return { ...room, publications: upsert(room.publications, 'publication', publicationOf(data)) };
    case 'publication.muted': {
      const { muted } = publicationOf(data);
      return { ...room, publications: room.publications.map((p) => (p.publication === data.publication ? { ...p, muted } : p)) };
    }
    case 'publication.stopped':
      return { ...room, publications: without(room.publications, 'publication', data.publication) };
    case 'quality.changed':
      return { ...room, quality: { ...room.quality, [data.session]: { state: data.state, cause: data.cause ?? null } } };
    case 'speakers.changed':
      return { ...room, speakers: asArray(data.publications) };
    case 'program.changed':
      return { ...room, program: data.publication ?? '' };
    case 'room.changed':
      return { ...room, locked: Boolean(data.locked), waitingRoom: Boolean(data.waiting_room) };
    case 'recording.started':
      return { ...room, recordings: upsert(room.recordings, 'recording', data) };
    case 'recording.stopped':
    case 'recording.ready':
    case 'recording.failed':
      return { ...room, recordings: without(room.recordings, 'recording', data.recording) };
    case 'message':
      if (data.to) return room;
      if (isChat(event)) return { ...room, messages: [...room.messages, event].slice(-MAX_MESSAGES) };
      return { ...room, states: withState(room.states, event) };
    case 'room.ended':
      return { ...room, ended: true, program: '', recordings: [], sessions: [], participants: [], unlisted: 0, publications: [] };
    default:
      return room;
  }
}

/** @param {string} publication @returns {boolean} */
export const isScreen = (publication) => publication.endsWith(SCREEN_SUFFIX);

/** @param {string} publication a camera publication @returns {string} the name of the matching screen publication */
export const screenOf = (publication) => publication + SCREEN_SUFFIX;

/** @param {string} publication @returns {string} the matching camera publication of a screen, else the name itself */
const cameraOf = (publication) => (isScreen(publication) ? publication.slice(0, -SCREEN_SUFFIX.length) : publication);

/**
 * Returns a display name for a participant known only by a publication name, without the numeric suffix.
 * @param {string} publication
 * @returns {string}
 */
export const labelOf = (publication) => cameraOf(publication).replace(/-\d{6}$/, '') || publication;

const GUEST_SUFFIX = ' (guest)';

/**
 * Caches a function of a room, which never changes. A large call has thousands of sessions.
 * @template T @param {(room: Room) => T} derive @returns {(room: Room) => T}
 */
function cached(derive) {
  /** @type {WeakMap<Room, T>} */
  const results = new WeakMap();
  return (room) => {
    const result = results.get(room) ?? derive(room);
    results.set(room, result);
    return result;
  };
}

/** Returns the identities in a room, and those of them that a token proves. */
const identitiesOf = cached((room) => {
  const [all, proved] = [new Set(), new Set()];
  for (const { identity, claimed } of [...room.participants, ...room.sessions]) {
    all.add(identity);
    if (identity && !claimed) proved.add(identity);
  }
  return { all, proved };
});

/**
 * Reports whether to mark guests. That needs a proved participant, because without authentication every identity is
 * claimed. An unlisted one is known only by its messages.
 * @param {Room} room
 */
export const marksGuests = (room) => identitiesOf(room).proved.size > 0
  || (room.unlisted > 0 && room.messages.some(({ data }) => Boolean(data.identity) && !data.claimed));

/**
 * Returns a person's key, which distinguishes a guest from a proved participant with the same identity.
 * @param {Room} room @param {string} identity @param {boolean} [claimed]
 */
export const keyOf = (room, identity, claimed) => (claimed && identitiesOf(room).proved.has(identity) ? identity + GUEST_SUFFIX : identity);

/**
 * @typedef {object} Person a participant in the call
 * @property {string} key stable while they are in the room
 * @property {string} name
 * @property {Publication | null} camera
 * @property {Publication | null} screen
 * @property {string[]} sessions public ids
 * @property {string[]} participants the ids of their tabs
 * @property {Record<string, unknown>} state of those tabs, merged
 * @property {boolean} microphone self-reported
 * @property {boolean} videoOn self-reported
 */

/**
 * Returns the people in the room, in joining order. A person has a participant for each tab, and a session for each
 * publication that they send or play. These are grouped by identity or, without one, by publication name. Viewers
 * without an identity are omitted.
 * @param {Room} room
 * @returns {Person[]}
 */
export const people = (room) => [...cachedPeople(room)];

const cachedPeople = cached(listPeople);

/** @param {Room} room @returns {Person[]} */
function listPeople(room) {
  /** @type {Map<string, Person>} */
  const found = new Map();
  const marks = marksGuests(room);
  const claimedSessions = new Set(room.sessions.filter((s) => s.claimed).map((s) => s.session));
  const guests = new Set();
  /** @param {{identity?: string, name?: string}} source @param {boolean | undefined} claimed @param {string} anonymousKey */
  const personFor = ({ identity, name }, claimed, anonymousKey) => {
    const key = identity ? keyOf(room, identity, marks && claimed) : anonymousKey;
    const person = found.get(key) ?? { key, name: '', camera: null, screen: null, sessions: [], participants: [], state: {}, microphone: true, videoOn: true };
    found.set(key, person);
    if (marks && claimed) guests.add(key);
    person.name ||= name ?? '';
    return person;
  };
  for (const participant of room.participants) {
    const { publication } = participant.state;
    // The state is untrusted: it must not let a viewer speak for a publisher, or anyone for an identity.
    const named = !participant.identity && participant.grants.includes('publish') && typeof publication === 'string'
      && !identitiesOf(room).all.has(publication.replace(GUEST_SUFFIX, ''));
    const person = personFor(participant, participant.claimed, named ? publication : participant.participant);
    person.participants.push(participant.participant);
    person.state = { ...person.state, ...participant.state };
  }
  for (const session of room.sessions) {
    if (session.identity || session.role === 'publisher') personFor(session, session.claimed, cameraOf(session.publication ?? '')).sessions.push(session.session);
  }
  for (const publication of room.publications) {
    const person = personFor(publication, claimedSessions.has(publication.session), cameraOf(publication.publication));
    if (isScreen(publication.publication)) person.screen ??= publication;
    else person.camera ??= publication;
  }
  return [...found.values()].map((person) => {
    const reported = stateOf({ ...room.states[person.key], ...person.state });
    // Prefer the gateway's name, which comes from the participant's token.
    const name = person.name || reported.name || labelOf(person.key.replace(GUEST_SUFFIX, ''));
    return { ...person, name: name + (guests.has(person.key) ? GUEST_SUFFIX : ''), microphone: reported.microphone, videoOn: reported.camera };
  });
}

/**
 * Returns the display name of a message's author.
 * @param {Message} message
 * @param {boolean} [markGuests]
 * @returns {string}
 */
export function authorOf({ data }, markGuests = false) {
  const claimedName = typeof data.body?.name === 'string' ? data.body.name.slice(0, 60) : '';
  return (data.name || claimedName || (data.identity ? labelOf(data.identity) : '') || 'Guest') + (markGuests && data.claimed ? GUEST_SUFFIX : '');
}

/**
 * Removes the gateway's mix, in which a call's participants would hear the others twice, and themselves.
 * @param {Room} room @returns {Room}
 */
export function withoutMix(room) {
  const publications = room.publications.filter((p) => !p.session?.includes('.mix-')); // no real session has such an ID
  return publications.length === room.publications.length ? room : { ...room, publications };
}
