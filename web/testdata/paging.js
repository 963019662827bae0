/**
 * Unit tests for the pages of a call. An end-to-end test imports this file in Chromium.
 * @module
 */
/** @import { View } from '../assets/meet/tiles/tiles.js' */
import { modelFor } from './model.js';
import { viewsOf } from '../assets/meet/view.js';
import { Paging, pageSize } from '../assets/meet/tiles/paging.js';
import { emptyRoom } from '../assets/client/room/roster.js';
import { resolveSessionURL } from '../assets/client/session.js';
import { initials } from '../assets/meet/tiles/tiles.js';

/** @type {string[]} */
const failures = [];

/** @param {string} name @param {unknown} got @param {unknown} want */
function equal(name, got, want) {
  const [a, b] = [JSON.stringify(got), JSON.stringify(want)];
  if (a !== b) failures.push(`${name}: got ${a}, want ${b}`);
}

/** @param {string} id @param {Partial<View>} [more] @returns {View} */
const view = (id, more = {}) => ({
  id, slot: id, name: id, kind: 'camera', own: false, microphone: true, videoOn: true, hand: false,
  muted: { audio: false, video: false }, paused: false, speaking: false, grade: null, ...more,
});

/** Returns the user's tile, "*", and one for each letter. @param {string} ids @param {Record<string, Partial<View>>} [more] */
const views = (ids, more = {}) => [view('*', { own: true }), ...[...ids].map((id) => view(id, more[id]))];

const SPEAKING = { speaking: true };

/** @returns {string[]} failures */
export function run() {
  sizes();
  turning();
  promotion();
  randomCalls();
  placeholders();
  sessionURLs();
  return failures;
}

/** Returns a Paging, and a function that updates it and returns the IDs on its page of four. */
function newPaging() {
  const paging = new Paging();
  /** @param {View[]} all */
  const page = (all, stageId = '') => paging.update(all, stageId, 4).views.map(({ id }) => id).join('');
  return { paging, page };
}

function sizes() {
  equal('page sizes', [[3800, 2000], [1256, 590], [776, 470], [366, 700], [0, 0]].map(([w, h]) => pageSize(w, h, false)), [12, 12, 9, 6, 6]);
  const others = views('abcdefghijklmnop').slice(1);
  equal('without an own tile', new Paging().update(others, '', 12).views.length, 11);
}

function turning() {
  const { paging, page } = newPaging();
  equal('first page', page(views('abcdefg')), '*abc');
  paging.index = 1;
  equal('second page', page(views('abcdefg')), '*def');
  equal('a later page keeps its speaker', page(views('abcdefg', { e: SPEAKING })), '*def');
  equal('the stage is on every page', page(views('abcdefg'), 'a'), '*ade');
  paging.index = 9;
  equal('past the end', [page(views('abcdefg')), paging.index], ['*g', 2]);
  equal('the last tile fills a gap', [page(views('acdefg')), paging.index], ['*def', 1]);
  paging.index = 0;
  equal('the filled gap', page(views('acdefg')), '*agc');
}

function promotion() {
  const { page } = newPaging();
  equal('a speaker takes the last place', page(views('abcdefg', { f: SPEAKING })), '*abf');
  equal('and keeps it', page(views('abcdefg')), '*abf');
  equal('a speaker on the page stays in place', page(views('abcdefg', { b: SPEAKING })), '*abf');
  equal('someone who never spoke leaves first', page(views('abcdefg', { g: SPEAKING })), '*gbf');
  equal('then the one who was silent longest', page(views('abcdefg', { d: SPEAKING })), '*gbd');
  equal('a screen comes first', page(views('abcdefgs', { s: { kind: 'screen' } })), '*gsd');
  equal('a speaker leaves it there', page(views('abcdefgs', { s: { kind: 'screen' }, a: SPEAKING })), '*asd');
  const none = { placeholder: true };
  equal('media replaces placeholders', newPaging().page(views('abcde', { a: none, b: none, d: none })), '*aec');
}

/** Checks in seeded random calls that a change moves at most two tiles, and that the pages hold every tile once. */
function randomCalls() {
  let seed = 1;
  /** @param {number} n */
  const random = (n) => {
    seed = (seed * 48271) % 2147483647;
    return seed % n;
  };
  const paging = new Paging();
  const present = Array.from({ length: 30 }, (_, i) => `p${i}`);
  /** @param {number} index @param {string} speaker */
  const page = (index, speaker) => {
    paging.index = index;
    return paging.update(present.map((id) => view(id, { speaking: id === speaker })), '', 9).views.map(({ id }) => id);
  };
  let before = page(0, '');
  for (let step = 0; step < 300; step++) {
    if (random(2) === 0) present.push(`q${step}`);
    else if (present.length > 12) present.splice(random(present.length), 1);
    const speaker = present[random(present.length)];
    const first = page(0, speaker);
    equal(`step ${step}: the speaker is shown`, first.includes(speaker), true);
    equal(`step ${step}: tiles that stay do not move`, first.filter((id, i) => before.includes(id) && before[i] !== id), []);
    const all = Array.from({ length: Math.ceil(present.length / 9) }, (_, index) => page(index, speaker)).flat();
    equal(`step ${step}: all pages`, all.toSorted(), present.toSorted());
    before = first;
  }
}

function placeholders() {
  /** @param {string} identity @param {string[]} grants @param {Record<string, unknown>} state */
  const participant = (identity, grants, state = {}) => ({ participant: `id-${identity}`, identity, name: identity, grants, state });
  /** @param {string} publication @param {string} identity */
  const published = (publication, identity) => ({ publication, identity, session: publication, whep: '', muted: { audio: false, video: false } });
  const room = {
    ...emptyRoom(),
    participants: [
      participant('me', ['publish'], { hand: true }), participant('ann', ['publish'], { hand: true, microphone: false }),
      participant('ben', ['publish']), participant('viewer', ['subscribe']),
    ],
    publications: [published('ann', 'ann'), published('door', 'ann')],
  };
  const own = { name: 'Me', microphone: true, videoOn: true, sharing: false };
  /** @param {import('../assets/client/room/roster.js').Room} now */
  const tiles = (now) => viewsOf(modelFor(now, 'me'), own);
  equal('tiles', tiles(room).map((v) => [v.name, v.hand, v.microphone, Boolean(v.placeholder)]), [
    ['You', true, true, false], ['ann', true, false, false], ['ben', false, false, true], ['door', false, true, false],
  ]);
  equal('the initials of a guest', initials('Cy Young (guest)'), 'CY');
  const camera = tiles({ ...room, publications: [...room.publications, published('ben', 'ben')] })[2];
  equal('a camera takes the slot of its placeholder', [camera.id, camera.slot], ['ben', tiles(room)[2].slot]);
}

/** Paging needs the layer resource, also on a page that was not opened under the gateway's public URL. */
function sessionURLs() {
  const own = window.location.origin;
  equal('session URLs', [
    resolveSessionURL('https://public.test/s/n1.a/layer', `${own}/live/whep/hall/bob?budget=k`),
    resolveSessionURL('/s/n1.a', `${own}/whep/hall`),
    resolveSessionURL('https://public.test/s/n1.a', 'https://node.test/whep/hall'),
  ], [`${own}/live/s/n1.a/layer`, `${own}/s/n1.a`, 'https://public.test/s/n1.a']);
}
