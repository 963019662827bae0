/**
 * The Record button of a call, and the notices that follow a recording until it can be played.
 * @module
 */
/** @import * as API from '../../types/api.js' */
import { TabValue } from '../shared/credentials.js';
import { pageLink } from '../shared/links.js';
import { Problem } from '../client/problem.js';
import { localFileURL, readyText } from '../shared/recordingformat.js';
import { RecordingLinks } from '../shared/recordinglinks.js';
import { NOUN } from './notices.js';
import { attempt, dismiss, toast, toastButton } from './toasts.js';
import { $, $input, createElement, find, setText, show } from '../shared/ui.js';
import { onClick } from '../shared/widgets.js';

const POLL_MS = 1500;

/** What participants without the record grant are told of a recording that they may watch, by event. @type {Record<string, string>} */
const NEWS = { 'recording.ready': 'The recording is ready.', 'recording.composed': `The video of the ${NOUN} is ready.` };

/** The identity of a static key is not that of a person. @param {string} identity */
const isUser = (identity) => identity !== '' && !/^key-[0-9a-f]{16}$/.test(identity);

/** Recorder starts and stops the room's recording. */
export class Recorder {
  #meeting;
  #host;
  #watchDialog;
  #postButton = /** @type {HTMLElement | null} */ (null);
  /** @type {Set<string>} the recordings that are being polled */
  #followed = new Set();

  /** @param {import('./meeting.js').Meeting} meeting @param {import('./host.js').Host} host @param {import('./watch.js').WatchDialog} watchDialog */
  constructor(meeting, host, watchDialog) {
    this.#meeting = meeting;
    this.#host = host;
    this.#watchDialog = watchDialog;
    let running = /** @type {readonly string[]} */ ([]);
    onClick($('record'), () => attempt(async () => {
      if (running.length > 0) await Promise.all(running.map((id) => meeting.api.stopRecording(id)));
      else if (host.authenticated) this.#ask();
      else await this.#start();
    }));
    $('record-start').addEventListener('click', () => attempt(() => this.#start($('record-share-field').hidden ? undefined : $input('record-share').checked)));
    meeting.on('draw', ({ info }) => {
      if (info.recordings.some((id) => !running.includes(id))) dismiss('recording'); // it was about an earlier one
      running = info.recordings;
      show($('record'), host.can('record') && !info.e2ee);
      setText(find($('record'), '.label'), running.length ? 'Stop recording' : 'Record');
    });
    meeting.onCall('event', ({ detail: { type, data } }) => {
      if (!type.startsWith('recording.') || typeof data.recording !== 'string') return;
      if (host.can('record') && ['recording.stopped', 'recording.failed', ...Object.keys(NEWS)].includes(type)) this.#follow(data.recording);
      else if (type === 'recording.failed') toast('recording', 'The recording has failed.', { stays: true });
      else if (NEWS[type] && data.share === true) this.#offerShared(NEWS[type], data.recording);
    });
    // A node that stops ends its recording after the last event.
    meeting.onCall('statechange', (_, { state }) => { if (state === 'reconnecting' && host.can('record')) for (const id of running) this.#follow(id); });
    meeting.onCall('message', ({ detail }) => this.#offerPosted(detail));
    meeting.on('end', () => this.#postButton?.remove());
    // The end of the call stops the recording, and no more events arrive.
    meeting.on('end', () => { if (host.can('record')) for (const id of running) this.#follow(id); });
  }

  /** Offers to share the recording only if somebody else could then watch it. */
  #ask() {
    const { call, dialing } = this.#meeting;
    const applies = dialing || Boolean(call?.participants.some(({ local, identity, canPublish }) => !local && canPublish && isUser(identity)));
    for (const id of ['record-share-field', 'record-share-help']) show($(id), applies);
    $('record-dialog', HTMLDialogElement).showModal();
  }

  /** Records for one composed video or, if the node cannot compose, as separate files. @param {boolean} [share] */
  async #start(share) {
    const { api, room } = this.#meeting;
    try {
      await api.startRecording(room, 'grid', share);
    } catch (error) {
      if (!(error instanceof Problem && error.problem === 'transcoder-unavailable')) throw error;
      await api.startRecording(room, '', share);
      toast('composing', 'This node cannot compose a video, so each participant is recorded as a separate file.');
    }
  }

  /** Offers a shared recording to a user without the record grant, if it is shared with them. @param {string} text @param {string} id */
  async #offerShared(text, id) {
    const { api, dialing, token } = this.#meeting;
    if (!token || dialing) return; // the phone gets a notice of its own
    const mayWatch = await api.sharedRecording(id).then(() => true, () => false);
    if (mayWatch) toast('recording', text, { actions: [toastButton('Watch', async () => this.#watchDialog.open(await api.sharedRecording(id)))] });
  }

  /** Repeats a posted link to a recording in a notice, which outlasts the call and its chat. @param {import('../../types/sluice.js').ChatMessage} message */
  #offerPosted({ text, name, local, history }) {
    const { base, room } = this.#meeting;
    const [, linkedRoom, rest] = /\/recordings\/([\w.-]+)(\?play=\w+#link=\w+\.\w+)/.exec(text) ?? [];
    if (local || history || linkedRoom !== room) return;
    toast('posted', `${name} shared a recording.`, { actions: [link('Watch', pageLink(base, 'recordings', room) + rest)] });
  }

  /** Shows a recording's progress until it is ready or has failed. @param {string} id */
  async #follow(id) {
    if (this.#followed.has(id)) return;
    this.#followed.add(id);
    const { room } = this.#meeting; // on /call, the next call has another
    for (let done = false, first = true; !done; first = false) {
      try {
        const recording = await this.#meeting.api.recording(id);
        // It goes on if the user has only left the call.
        done = recording.state === 'recording' ? !first : this.#report(recording, room);
      } catch (error) {
        done = error instanceof Problem && error.status >= 400 && error.status < 500;
      }
      if (!done) await new Promise((resolve) => { setTimeout(resolve, POLL_MS); });
    }
    this.#followed.delete(id);
  }

  /** @param {API.Recording} recording @param {string} room @returns {boolean} whether this was its last notice */
  #report(recording, room) {
    const { state, error, composite, share } = recording;
    const isEarlier = Boolean(this.#meeting.call?.info.recordings.some((id) => id !== recording.id));
    const name = isEarlier ? 'previous recording' : 'recording';
    if (state === 'failed') {
      toast('recording', `The ${name} has failed. ${error ?? ''}`, { actions: [this.#pageLink(room)] });
    } else if (state === 'finishing' || composite?.state === 'queued' || composite?.state === 'composing') {
      const progress = composite?.state === 'composing' ? `: ${Math.round(100 * composite.progress)} %` : '.';
      toast('recording', `Preparing the ${name}${progress}`, { quiet: true });
      return false;
    } else if (share && this.#meeting.dialing) {
      dismiss('recording'); // the phone gets a notice of its own
    } else {
      const note = composite && !composite.url ? ' The video could not be composed, so it has separate files.' : '';
      this.#offerReady(readyText(recording, isEarlier) + note, recording, room);
    }
    return true;
  }

  /** Offers to watch and to share a finished recording. @param {string} text @param {API.Recording} recording @param {string} room */
  #offerReady(text, recording, room) {
    const { api, base, call } = this.#meeting;
    const links = new RecordingLinks(api, base, room, recording);
    const share = toastButton('Share', async () => links.openDialog(this.#host.authenticated));
    share.className = 'secondary';
    const actions = [share, this.#pageLink(room)];
    if (recording.composite?.url) actions.unshift(link('Watch', localFileURL(base, recording.composite.url)));
    if (!call || room !== this.#meeting.room) {
      toast('recording', text, { actions });
      return;
    }
    this.#postButton = toastButton('Post link to chat', async () => {
      await postLink(call, links);
      toast('recording', 'The link is in the chat. Anyone who has it can watch for 7 days. To revoke it, choose Share.', { actions });
    });
    toast('recording', text, { actions: [this.#postButton, ...actions] });
  }

  /** Returns a link to the recordings page. The token goes through session storage, so that a copied link lacks it. @param {string} room */
  #pageLink(room) {
    const { base, token } = this.#meeting;
    const anchor = Object.assign(link('All recordings', pageLink(base, 'recordings', room)), { rel: 'opener' }); // such a tab inherits the storage
    anchor.addEventListener('click', () => { new TabValue(`sluice.token:recordings:${room}`).value = token; });
    return anchor;
  }
}

/** Creates a link and sends it to the chat. @param {import('../../types/sluice.js').Room} call @param {RecordingLinks} links */
async function postLink(call, links) {
  const { url } = await links.create({ name: 'Posted to the chat' });
  await call.send(`Watch the recording within 7 days: ${url}`);
}

/** @param {string} text @param {string} href */
const link = (text, href) => Object.assign(createElement('a', 'button secondary', text), { href, target: '_blank' });
