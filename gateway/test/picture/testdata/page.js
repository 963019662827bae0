// The browser's side of chromium_e2e_test.go: peers that report the pixels which they show.

/** @typedef {number[][]} Grid the RGB values in the middle of each of three by three patches */

(() => {
  const SIDE = 3;
  const WIDTH = 192;
  const HEIGHT = 144;

  /** @type {Map<string, RTCPeerConnection>} */
  const peers = new Map();
  /** @type {Map<string, Grid[]>} */
  const shown = new Map();
  /** @type {number[]} */
  const timers = [];
  const screen = new OffscreenCanvas(WIDTH, HEIGHT).getContext('2d', { willReadFrequently: true });

  /**
   * @param {number} patch
   * @returns {number[]} its left and top edges
   */
  function corner(patch) {
    return [((patch % SIDE) * WIDTH) / SIDE, (Math.floor(patch / SIDE) * HEIGHT) / SIDE];
  }

  /**
   * Draws a frame and closes it.
   * @param {VideoFrame} frame
   * @returns {Grid}
   */
  function gridOf(frame) {
    screen.drawImage(frame, 0, 0, WIDTH, HEIGHT);
    frame.close();
    return Array.from({ length: SIDE * SIDE }, (_, patch) => {
      const [x, y] = corner(patch);
      return [...screen.getImageData(x + WIDTH / SIDE / 2, y + HEIGHT / SIDE / 2, 1, 1).data.slice(0, 3)];
    });
  }

  /** @param {string} name */
  function newPeer(name) {
    const pc = new RTCPeerConnection();
    peers.set(name, pc);
    return pc;
  }

  /**
   * @param {string} name
   * @param {MediaStreamTrack} track
   */
  async function collect(name, track) {
    for await (const frame of new MediaStreamTrackProcessor({ track, maxBufferSize: 30 }).readable) {
      shown.get(name)?.push(gridOf(frame));
    }
  }

  /** @param {string} name */
  function newViewer(name) {
    const pc = newPeer(name);
    shown.set(name, []);
    pc.ontrack = ({ track }) => collect(name, track);
    return pc;
  }

  /**
   * @param {string} name
   * @param {string} codec
   * @param {Grid} grid what its canvas shows
   */
  function newPublisher(name, codec, grid) {
    const canvas = Object.assign(document.createElement('canvas'), { width: WIDTH, height: HEIGHT });
    const context = canvas.getContext('2d');
    const paint = () => {
      for (const [patch, rgb] of grid.entries()) {
        context.fillStyle = `rgb(${rgb})`;
        context.fillRect(...corner(patch), WIDTH / SIDE, HEIGHT / SIDE);
      }
    };
    paint();
    timers.push(setInterval(paint, 100));
    const pc = newPeer(name);
    pc.addTransceiver(canvas.captureStream().getTracks()[0], { direction: 'sendonly' }).setCodecPreferences(formatsOf(codec));
    return pc;
  }

  /** @param {string} codec */
  function formatsOf(codec) {
    return RTCRtpSender.getCapabilities('video').codecs.filter((format) => format.mimeType === `video/${codec}`);
  }

  /** @param {RTCPeerConnection} pc */
  async function describe(pc) {
    await pc.setLocalDescription();
    return pc.localDescription.sdp;
  }

  window.picture = {
    /** @param {string} codec */
    canSend: (codec) => formatsOf(codec).length > 0,

    /** @type {(name: string, codec: string, grid: Grid) => Promise<string>} */
    publish: (name, codec, grid) => describe(newPublisher(name, codec, grid)),

    /** @param {string} name */
    watch(name) {
      const pc = newViewer(name);
      pc.addTransceiver('video', { direction: 'recvonly' });
      return describe(pc);
    },

    /** @type {(name: string, sdp: string) => Promise<void>} */
    accept: (name, sdp) => peers.get(name).setRemoteDescription({ type: 'answer', sdp }),

    /**
     * Connects a viewer to a publisher of its own, without a node.
     * @type {(name: string, codec: string, grid: Grid) => Promise<void>}
     */
    async connectDirectly(name, codec, grid) {
      const publisher = newPublisher(`${name} publisher`, codec, grid);
      const viewer = newViewer(name);
      for (const [from, to] of [[publisher, viewer], [viewer, publisher]]) {
        from.onicecandidate = ({ candidate }) => to.addIceCandidate(candidate);
        await from.setLocalDescription();
        await to.setRemoteDescription(from.localDescription);
      }
    },

    /**
     * Decodes AV1 without RTP.
     * @param {string[]} units temporal units in base64, of which the first is a keyframe
     * @returns {Promise<Grid[]>}
     */
    async decode(units) {
      const grids = [];
      const decoder = new VideoDecoder({ output: (frame) => grids.push(gridOf(frame)), error: reportError });
      decoder.configure({ codec: 'av01.0.00M.08' });
      for (const [timestamp, unit] of units.entries()) {
        decoder.decode(new EncodedVideoChunk({ type: timestamp ? 'delta' : 'key', timestamp, data: Uint8Array.fromBase64(unit) }));
      }
      await decoder.flush();
      decoder.close();
      return grids;
    },

    /** @param {string} name */
    shown: (name) => shown.get(name),

    /** Closes all peers. */
    reset() {
      for (const timer of timers.splice(0)) clearInterval(timer);
      for (const pc of peers.values()) pc.close();
      peers.clear();
      shown.clear();
    },
  };
})()
