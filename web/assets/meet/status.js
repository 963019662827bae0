/**
 * The phases of the /meet page, its status pill, its warnings and its announcements for screen readers.
 * @module
 */
import { NOUN } from './notices.js';
import { $, setText, show, writeNotice } from '../shared/ui.js';

const ANNOUNCE_MS = 1200; // batches announcements, e.g. of several joins

let announceTimer = 0;
let pendingAnnouncements = /** @type {string[]} */ ([]);

/** @param {'dial' | 'lobby' | 'call' | 'over'} phase */
export function setPhase(phase) {
  document.body.dataset.phase = phase;
  for (const id of ['dial', 'lobby', 'call', 'over']) show($(id), id === phase);
  show($('recorded'), false); // until the room's snapshot arrives
  if (phase === 'call') return;
  setStatus(`Not in the ${NOUN}`, 'quiet');
  clearTimeout(announceTimer); // what was announced in a call is no longer true
  pendingAnnouncements = [];
  setText($('announce'), '');
}

/** @param {string} text @param {string} tone */
export function setStatus(text, tone) {
  setText($('state'), text);
  $('pill').dataset.tone = tone;
}

/** Queues sentences for screen readers. @param {string[]} sentences */
export function announce(sentences) {
  if (sentences.length === 0) return;
  pendingAnnouncements.push(...sentences);
  clearTimeout(announceTimer);
  announceTimer = window.setTimeout(() => {
    const shown = pendingAnnouncements.length > 6 ? [...pendingAnnouncements.slice(0, 5), `And ${pendingAnnouncements.length - 5} more.`] : pendingAnnouncements;
    setText($('announce'), shown.join(' '));
    pendingAnnouncements = [];
  }, ANNOUNCE_MS);
}

/** @param {Partial<import('../client/problem.js').Notice> | null} notice @param {boolean} [canRetry] shows the retry button */
export function showWarning(notice, canRetry = false) {
  show($('trouble'), notice !== null);
  show($('trouble-again'), canRetry);
  writeNotice('trouble', notice);
  if (notice) announce([[notice.title, notice.detail, notice.next].filter(Boolean).join(' ')]);
}
