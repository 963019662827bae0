/**
 * Tests that a rejection of a room token that has been renewed, or is being renewed, has no effect. An end-to-end test
 * imports this file in Chromium.
 * @module
 */
import { AdminAPI } from '../assets/shared/adminapi.js';
import { Call } from '../assets/client/room/call.js';
import { fetchIndex, fetchKeyedURL } from '../assets/client/player/hlsindex.js';
import { Membership } from '../assets/client/room/membership.js';
import { LocalParticipant } from '../assets/client/room/participant.js';
import { Reporter } from '../assets/client/player/reports.js';
import { Problem } from '../assets/client/problem.js';
import { RoomEvents } from '../assets/client/roomevents.js';
import { Session } from '../assets/client/session.js';
import { Player } from '../assets/client/player/whep.js';

const HANG_GUARD_MS = 10000;
const base = `${window.location.origin}/`;
const elements = { video: () => document.createElement('video'), audio: () => document.createElement('audio') };
const { signal } = new AbortController();
const nextTask = () => new Promise((resolve) => { setTimeout(resolve); });
/** @param {EventTarget} target @param {string} type */
const next = (target, type) => new Promise((resolve) => { target.addEventListener(type, resolve); });
/** @returns {Promise<never>} */
const never = () => new Promise(() => {});
/** @param {number} status */
const rejection = (status) => Response.json({ type: '/problems/token-expired' }, { status });
let issued = 0;

/** @template T @returns {{promise: Promise<T>, resolve: (value: T) => void}} */
function deferred() {
  /** @type {(value: T) => void} */
  let resolve = () => {};
  /** @type {Promise<T>} */
  const promise = new Promise((r) => { resolve = r; });
  return { promise, resolve };
}

/**
 * Joins a scripted gateway, which responds to nothing but joins and the requests that `respond` takes.
 * @param {(url: URL, token: string, body: string) => Promise<Response> | undefined} respond
 */
async function join(respond) {
  const gateway = { joinsWaitFor: Promise.resolve() };
  window.fetch = async (url, init) => {
    init?.signal?.throwIfAborted();
    if (!String(url).endsWith('/join')) return respond(new URL(String(url)), new Headers(init?.headers).get('Authorization')?.slice('Bearer '.length) ?? '', String(init?.body)) ?? never();
    await gateway.joinsWaitFor;
    // A WebSocket cannot carry this token, so events use fetch.
    return Response.json({ token: `token/${++issued}`, grants: ['publish', 'subscribe'], whip: '/whip/hall/me', events: '/v1/rooms/hall/events' }, { status: 201 });
  };
  const membership = new Membership({ base, room: 'hall', identity: 'me' });
  await membership.join();
  const call = new Call({ membership, name: 'Me', elements, encrypting: null });
  return { gateway, membership, call, token: () => membership.token };
}

/** @param {string} token */
const sessionWith = (token) => Object.assign(new Session(`${base}s/a`, [], token), { layer: `${base}s/a/layer` });

/**
 * The users of a room token, with the end of their request's path. The promise settles if a user notices a rejection.
 * @type {[string, string, (room: Awaited<ReturnType<typeof join>>) => Promise<unknown> | undefined][]}
 */
const USERS = [
  ['a call’s events', '/events', ({ call }) => void call.start()],
  ['a call’s camera', '/whip/hall/me', ({ call }) => void call.publish('camera', new MediaStream())],
  ['a call’s player', '/whep/hall/ann', ({ call }) => {
    call.room.publications = [{ publication: 'ann', session: 'a', whep: '', muted: { audio: false, video: false } }];
    return void call.receiver.update(call.room.publications);
  }],
  ['chat', '/messages', ({ call }) => call.sendChat('hello')],
  ['a signal', '/messages', ({ call }) => call.signal('ann', 'offer', {})],
  ['a hand', '/hand', ({ call }) => call.lowerHand('ann')],
  ['a player’s events', '/events', ({ token }) => {
    const events = new RoomEvents(`${base}events`, token);
    events.start();
    return next(events, 'refused');
  }],
  ['an ICE restart', '/s/a', ({ token }) => sessionWith(token()).restart('')],
  ['a session’s status', '/status', ({ token }) => sessionWith(token()).status()],
  ['a layer', '/layer', ({ token }) => sessionWith(token()).select(null)],
  ['steering', '/layer', ({ token }) => sessionWith(token()).select({})],
  ['a refresh', '/refresh', ({ token }) => sessionWith('').refresh(token())],
  ['the end of a session', '/s/a', ({ token }) => void sessionWith(token()).close()],
  ['a playlist', '/index.m3u8', ({ token }) => fetchIndex(`${base}index.m3u8`, token(), signal)],
  ['a playlist’s key', '/hls', ({ token }) => fetchKeyedURL(base, 'hall', token(), signal)],
  ['the API', '/v1/me', ({ token }) => new AdminAPI(base, token).me()],
  ['a report', '/stats', ({ token }) => void new Reporter({ url: () => `${base}stats`, token, read: async () => null, standalone: true })],
];

/** @param {Promise<string>[]} outcomes @returns {Promise<string>} */
const firstOf = (...outcomes) => Promise.race([...outcomes, new Promise((resolve) => { setTimeout(resolve, HANG_GUARD_MS, 'nothing happened'); })]);

/**
 * @param {typeof USERS[number]} user @param {boolean} during the rejection arrives before the new token @param {number} status
 * @returns {Promise<string>} '' if the request is repeated with the new token
 */
async function rejectLate([, path, start], during, status) {
  const [sent, response, repeated, renewal] = [deferred(), deferred(), deferred(), deferred()];
  const room = await join((url, token) => {
    if (!url.pathname.endsWith(path)) return undefined;
    if (token === old) {
      sent.resolve(undefined);
      return response.promise;
    }
    if (token === room.token()) repeated.resolve('');
    return undefined;
  });
  const old = room.token();
  const noticed = (start(room) ?? never()).catch(() => {}).then(() => 'the request failed');
  const ended = next(room.call, 'ended').then(() => 'the call ended');
  await sent.promise;
  if (during) room.gateway.joinsWaitFor = renewal.promise;
  const renewed = room.membership.renew();
  if (!during) await renewed;
  response.resolve(rejection(status));
  for (let i = 0; i < 5; i++) await nextTask(); // lets the user act on the rejection
  renewal.resolve(undefined);
  const outcome = await firstOf(noticed, ended, repeated.promise);
  room.call.stop();
  return outcome;
}

/** A session that was accepted with the old token would end when that expires. */
async function acceptLate() {
  const refreshed = deferred();
  const peer = new RTCPeerConnection();
  const room = await join((url, token, offer) => {
    if (url.pathname === '/s/a/refresh' && token === room.token()) refreshed.resolve('');
    if (url.pathname !== '/whep/hall') return undefined;
    return room.membership.renew().then(async () => {
      await peer.setRemoteDescription({ type: 'offer', sdp: offer });
      const response = new Response((await peer.createAnswer()).sdp, { status: 201, headers: { Location: '/s/a' } });
      return Object.defineProperty(response, 'url', { value: url.href });
    });
  });
  const player = new Player({ url: `${base}whep/hall`, token: room.token, video: elements.video() });
  player.start();
  const outcome = await firstOf(refreshed.promise);
  player.stop();
  peer.close();
  room.call.stop();
  return outcome;
}

/** A WebSocket keeps the token that opened it. */
async function rejectOnSocket() {
  const { membership, call } = await join(() => Promise.resolve(new Response(null, { status: 201 })));
  const participant = new LocalParticipant(membership);
  Object.defineProperties(participant.events, { hasSocket: { value: true }, request: { value: () => Promise.reject(new Problem({ status: 401 })) } });
  await membership.renew();
  call.stop();
  return participant.signal('ann', 'offer', {}).then(() => '', () => 'the request failed');
}

/** The call renews a rejected token once, and ends if the new one is rejected too. */
async function rejectAll() {
  let requests = 0;
  const { call } = await join((url) => {
    if (url.pathname.endsWith('/events')) requests++;
    return Promise.resolve(rejection(401));
  });
  call.start();
  return firstOf(next(call, 'ended').then(() => (requests === 2 ? '' : `got ${requests} requests, want 2`)));
}

/** @returns {Promise<string[]>} the failures */
export async function run() {
  const outcomes = [];
  for (const user of USERS) {
    outcomes.push([`${user[0]}, 401 after a renewal`, await rejectLate(user, false, 401)]);
    outcomes.push([`${user[0]}, 401 during a renewal`, await rejectLate(user, true, 401)]);
    outcomes.push([`${user[0]}, 403 after a renewal`, await rejectLate(user, false, 403)]);
  }
  outcomes.push(['a session that opens during a renewal', await acceptLate()]);
  outcomes.push(['a signal on an older WebSocket', await rejectOnSocket()]);
  outcomes.push(['a rejection of the current token', await rejectAll()]);
  return outcomes.filter(([, outcome]) => outcome).map((entry) => entry.join(': '));
}
