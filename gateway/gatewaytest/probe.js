// Injected into every test page before the page's own scripts. It observes the page's
// connections, requests and presented frames, so that tests need not rely on the page's
// own reporting. It reads its settings from
// window.__settings: {passive, bits, cell, light, decoded, relay, via, omit}.
(() => {
  const settings = window.__settings ?? {};
  /** @type {Probe} */
  const probe = {
    started: null, // performance.now() of the first new RTCPeerConnection
    connections: [],
    posts: 0, // POSTs of an offer
    session: null, // URL of the newest session
    frames: [], // [performance.now(), presentedFrames, barcode number or -1, width]
    presented: 0, // frames presented, also those without a callback
    decoded: [], // with settings.decoded: [performance.now(), barcode number or -1, index of the connection]
    errors: [],
  };
  window.__probe = probe;
  window.addEventListener('error', (e) => {
    // Chromium aborts a load when a network interface appears or disappears, as they do in tests.
    // The player itself handles the failure of hls.js from another origin.
    if (!(e.target instanceof HTMLScriptElement)) probe.errors.push(e.target instanceof Element ? `failed to load: ${e.target.outerHTML}` : String(e.message));
    else if (new URL(e.target.src, location.href).origin === location.origin) location.reload();
  }, true);
  window.addEventListener('unhandledrejection', (e) => probe.errors.push(String(e.reason)));

  // Headless Chromium may pause a page with nothing new to draw, and its camera, for two
  // seconds. A visible page never pauses like that, so keep drawing until the page's
  // connections have been created.
  const AWAKE_MS = 2000;
  let awake = Infinity;
  const draw = () => { if (performance.now() < awake) requestAnimationFrame(draw); };
  const stayAwake = () => {
    const idle = awake < performance.now();
    awake = performance.now() + AWAKE_MS;
    if (idle) draw();
  };
  if (settings.light) draw();

  const Native = window.RTCPeerConnection;
  window.RTCPeerConnection = class extends Native {
    /** @param {[RTCConfiguration?]} args */
    constructor(...args) {
      probe.started ??= performance.now();
      if (settings.relay) args[0] = { ...args[0], iceTransportPolicy: 'relay' };
      super(...args);
      if (settings.light) stayAwake();
      const index = probe.connections.push(this) - 1;
      if (settings.decoded) {
        this.addEventListener('track', ({ track }) => { if (track.kind === 'video') decode(track.clone(), index); });
      }
    }

    /** @param {RTCSessionDescriptionInit} description */
    setRemoteDescription({ type, sdp }) {
      return super.setRemoteDescription({ type, sdp: settings.via ? sdp?.replace(/^a=candidate:.*$/gm, settings.via) : sdp });
    }
  };

  const fetched = window.fetch.bind(window);
  window.fetch = async (resource, init = {}) => {
    const offer = init.method === 'POST' && /^v=0/.test(String(init.body));
    if (offer) {
      probe.posts++;
      if (settings.passive) init = { ...init, body: String(init.body).replaceAll('a=setup:actpass', 'a=setup:passive') };
      if (settings.omit) init = { ...init, body: String(init.body).replace(new RegExp(`^a=.*(${settings.omit}).*\\r\\n`, 'gm'), '') };
    }
    const response = await fetched(resource, init);
    const location = response.headers.get('Location');
    if (offer && location) probe.session = new URL(location, response.url).href;
    return response;
  };

  // ---- frames ---------------------------------------------------------------

  const canvas = new OffscreenCanvas(1, 1);
  /** @type {OffscreenCanvasRenderingContext2D | null} */
  let context = null;

  /** @param {boolean[]} bits */
  const decodeBits = (bits) => {
    if (bits.at(0) || !bits.at(1) || !bits.at(-2) || bits.at(-1)) return -1;
    return bits.slice(2, -2).reduce((n, bit, i) => n + (bit ? 2 ** i : 0), 0);
  };

  // Returns the frame number in the video's barcode, or -1 if there is none.
  /** @param {HTMLVideoElement} video */
  const number = (video) => {
    if (!settings.bits) return -1;
    const cells = settings.bits + 4;
    if (!context) {
      canvas.width = cells * settings.cell;
      canvas.height = settings.cell;
      context = canvas.getContext('2d', { willReadFrequently: true });
      if (!context) throw new Error('the canvas has no 2D context');
    }
    context.drawImage(video, 0, 0);
    const row = context.getImageData(0, settings.cell / 2, canvas.width, 1).data;
    const bits = Array.from({ length: cells }, (_, i) => row[(i + 0.5) * settings.cell * 4] > 127);
    return decodeBits(bits);
  };

  // Reads the barcode from the pixels of a decoded frame, without painting it.
  /** @param {VideoFrame} frame */
  const decodedNumber = async (frame) => {
    if (!settings.bits) return -1;
    const cells = settings.bits + 4;
    const rect = { x: 0, y: settings.cell / 2, width: cells * settings.cell, height: 2 };
    if (frame.codedWidth < rect.width || !/^(I420|NV12)/.test(frame.format ?? '')) return -1;
    const luma = new Uint8Array(frame.allocationSize({ rect })); // luma comes first
    await frame.copyTo(luma, { rect });
    return decodeBits(Array.from({ length: cells }, (_, i) => luma[Math.floor((i + 0.5) * settings.cell)] > 127));
  };

  // Reads every frame that the decoder produces, even while nothing is painted.
  /** @param {MessageEvent<{frames: ReadableStream<VideoFrame>, index: number}>} message */
  const readFrames = async ({ data: { frames, index } }) => {
    const reader = frames.getReader();
    for (;;) {
      const { done, value: frame } = await reader.read();
      if (done) return;
      postMessage([performance.timeOrigin + performance.now(), await decodedNumber(frame), index]);
      frame.close();
    }
  };

  // readFrames runs in a worker, because closing a connection blocks the page's thread but not the decoders.
  /** @type {Worker | undefined} */
  let worker;
  /** @param {MediaStreamTrack} track @param {number} index */
  const decode = (track, index) => {
    const source = `const settings = ${JSON.stringify(settings)}, decodeBits = ${decodeBits}, decodedNumber = ${decodedNumber};
      onmessage = (message) => (${readFrames})(message).catch(reportError);`;
    worker ??= new Worker(URL.createObjectURL(new Blob([source], { type: 'text/javascript' })));
    worker.onmessage = ({ data: [at, barcode, connection] }) => probe.decoded.push([at - performance.timeOrigin, barcode, connection]);
    worker.onerror = ({ message }) => probe.errors.push(`frame reader: ${message}`);
    const frames = new MediaStreamTrackProcessor({ track, maxBufferSize: 100 }).readable;
    worker.postMessage({ frames, index }, [frames]);
  };

  const pictures = new Map(); // statistics of every video element seen so far
  const watched = new WeakSet();
  /** @param {HTMLVideoElement} video */
  const watch = (video) => {
    if (watched.has(video)) return;
    watched.add(video);
    const seen = { frames: 0, moving: 0 };
    pictures.set(video, seen);
    /** @type {number | null} */
    let before = null; // frames that the element presented of an earlier stream
    /** @type {VideoFrameRequestCallback} */
    const onFrame = (_, meta) => {
      before ??= meta.presentedFrames - 1;
      seen.frames = meta.presentedFrames - before;
      if (seen.frames > 1) seen.moving ||= performance.timeOrigin + performance.now();
      probe.presented = meta.presentedFrames;
      probe.frames.push([performance.now(), meta.presentedFrames, number(video), meta.width]);
      if (probe.frames.length > 4000) probe.frames.splice(0, 1000);
      // With many videos, the callbacks cost more than the playback.
      if (!settings.light || !seen.moving) video.requestVideoFrameCallback(onFrame);
    };
    video.requestVideoFrameCallback(onFrame);
  };
  new MutationObserver(() => document.querySelectorAll('video').forEach(watch))
    .observe(document, { childList: true, subtree: true });

  // ---- what tests call --------------------------------------------------------

  const newest = () => probe.connections.at(-1);

  // Returns the state and statistics of the newest connection and its frames.
  probe.report = async () => {
    const stats = [...((await newest()?.getStats().catch(() => new Map()))?.values() ?? [])];
    const open = newest()?.signalingState === 'closed' ? undefined : newest(); // Firefox throws for a closed one's descriptions
    /** @param {RTCRtpStreamStats} s */
    const codec = (s) => stats.find((c) => c.id === s.codecId)?.mimeType ?? '';
    /** @param {RTCStatsType} type */
    const rtp = (type) => stats.filter((s) => s.type === type).map((s) => ({ ...s, codec: codec(s) }));
    return {
      now: performance.now(),
      origin: performance.timeOrigin,
      state: newest()?.connectionState ?? 'none',
      started: probe.started ?? -1,
      firstFrame: probe.frames[0]?.[0] ?? -1,
      presented: probe.presented,
      callbacks: probe.frames.length,
      posts: probe.posts,
      connections: probe.connections.length,
      session: probe.session ?? '',
      errors: probe.errors,
      inbound: rtp('inbound-rtp'),
      outbound: rtp('outbound-rtp'),
      answer: open?.currentRemoteDescription?.sdp ?? '',
      offer: open?.currentLocalDescription?.sdp ?? '',
    };
  };

  // Returns the videos of other participants, in document order. A video in a dialog is a recording.
  probe.pictures = () => [...document.querySelectorAll('video')].filter((video) => !video.muted && !video.closest('dialog'))
    .map((video) => ({ ...pictures.get(video), ...(settings.light ? { frames: video.getVideoPlaybackQuality().totalVideoFrames } : {}) }));

  // Restarts ICE by PATCH (RFC 9725 section 4.3.3).
  probe.restart = async () => {
    const pc = newest();
    if (!pc?.localDescription || !pc.remoteDescription || !probe.session) throw new Error('there is no session to restart');
    await pc.setLocalDescription(await pc.createOffer({ iceRestart: true }));
    const local = pc.localDescription.sdp;
    /** @param {string} sdp @param {string} name */
    const line = (sdp, name) => new RegExp(`^a=${name}:.*$`, 'm').exec(sdp)?.[0].trim() ?? '';
    const response = await fetched(probe.session, {
      method: 'PATCH',
      headers: { 'Content-Type': 'application/trickle-ice-sdpfrag', 'If-Match': '*' },
      body: `${line(local, 'ice-ufrag')}\r\n${line(local, 'ice-pwd')}\r\n${/^m=.*$/m.exec(local)?.[0].trim()}\r\n${line(local, 'mid')}\r\n`,
    });
    const fragment = await response.text();
    if (response.status !== 200) throw new Error(`PATCH gave ${response.status}: ${fragment}`);
    const candidates = [...fragment.matchAll(/^a=candidate:.*$/gm)].map((m) => m[0].trim());
    const answer = pc.remoteDescription.sdp
      .replace(/^a=ice-ufrag:.*$/gm, line(fragment, 'ice-ufrag'))
      .replace(/^a=ice-pwd:.*$/gm, line(fragment, 'ice-pwd'))
      .replace(/^(a=candidate:.*|a=end-of-candidates)\r?\n/gm, "");
    const end = /^a=mid:.*\r?\n/m.exec(answer);
    if (!end) throw new Error('the answer has no a=mid');
    const at = end.index + end[0].length;
    await pc.setRemoteDescription({ type: 'answer', sdp: answer.slice(0, at) + candidates.map((c) => `${c}\r\n`).join('') + answer.slice(at) });
  };
})();
