/**
 * The player's receive statistics and their panel.
 * @module
 */
import { causeText, layerText } from './layers.js';
import { received } from './stats.js';
import { $, bitrateText, msText, percentText, plainText, show, sizeText, writeRows } from './ui.js';

const DRAW_MS = 1000;

/** PlayerStats measures a player, and fills the panel while that is open. */
export class PlayerStats {
  #player;
  /** @type {RTCStatsReport | null} */
  #previous = null;
  /** @type {import('./stats.js').Flow | null} */
  #flow = null;
  #attempt = 0; // of #previous

  /** @param {import('./whep.js').Player} player */
  constructor(player) {
    this.#player = player;
    $('stats-toggle').addEventListener('click', () => this.toggle());
    setInterval(() => this.#draw(), DRAW_MS);
  }

  /** @returns {Promise<import('./stats.js').Flow | null>} the last result if there is no connection */
  async measure() {
    const { pc, facts } = this.#player;
    if (!pc || pc.connectionState === 'closed') return this.#flow;
    const attempt = facts.attempts;
    const report = await pc.getStats().catch(() => null);
    if (!report || attempt !== facts.attempts) return this.#flow;
    this.#flow = received(report, attempt === this.#attempt ? this.#previous : null);
    this.#previous = report;
    this.#attempt = attempt;
    return this.#flow;
  }

  toggle() {
    const open = Boolean($('stats').hidden);
    show($('stats'), open);
    $('stats-toggle').setAttribute('aria-pressed', String(open));
    this.#draw();
  }

  async #draw() {
    if ($('stats').hidden || document.hidden) return;
    const player = this.#player;
    player.layers.refresh(); // not awaited: the result is shown next time
    const flow = await this.measure();
    const layer = player.layers.current;
    const v = flow?.video;
    const a = flow?.audio;
    writeRows($('stats-rows'), [
      ['Resolution', sizeText(v)],
      ['Frame rate', v?.fps ? `${Math.round(v.fps)} fps` : '–'],
      ['Video', v ? `${plainText(v.codec)}, ${bitrateText(v.bitrate)}` : 'none'],
      ['Sound', a ? `${plainText(a.codec)}, ${bitrateText(a.bitrate)}` : 'none'],
      ['Layer', plainText(layer && layerText(layer))],
      ['Last change', plainText(layer && causeText(layer))],
      ['Network estimate', bitrateText(layer?.estimate || null)],
      ['Delay behind live', v?.delayMs ? `about ${msText(v.delayMs)}` : '–'],
      ['Jitter buffer', msText(v?.bufferMs)],
      ['Round trip', msText(flow?.rttMs)],
      ['Packet loss', v ? `${percentText(v.loss)} (${v.lost} total)` : '–'],
      ['Repaired', plainText(v?.repaired)],
      ['Frames dropped', plainText(v?.framesDropped)],
      ['Freezes', v ? `${v.freezes} (${msText(v.frozenMs)})` : '–'],
      ['Keyframes', plainText(v?.keyframes)],
      ['First picture after', msText(player.facts.firstFrameMs)],
      ['Transport', plainText(flow?.transport)],
    ]);
  }
}
