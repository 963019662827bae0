// Replaces a page's devices with ones that a viewer can tell apart, and lets a test make them and its requests fail.
(() => {
  const COLORS = { front: '#f00', back: '#0f0', screen: '#00f' };
  const TONES = { desk: 440, headset: 880 };
  const held = [];
  const tracks = [];
  let context;

  const rig = {
    /** For a device's ID or for "request": the name of the error that it fails with, or "hang". */
    faults: {},
    /** Whether a screen gives no more frames. */
    isStill: false,
    /** The calls that are under way and do not hang. */
    pending: 0,
    /** Lets everything that hangs continue, and removes the faults. */
    repair() {
      rig.faults = {};
      for (const resume of held.splice(0)) resume();
    },
    /** Returns the IDs of the open devices. */
    open: () => tracks.filter(({ readyState }) => readyState === 'live').map((track) => track.getSettings().deviceId).sort(),
    /** Returns the frame rate at which the camera was opened. */
    fps: () => tracks.findLast(({ kind, readyState }) => kind === 'video' && readyState === 'live')?.getSettings().frameRate,
    unplug(id) {
      for (const track of tracks.filter((t) => t.readyState === 'live' && t.getSettings().deviceId === id)) {
        track.stop();
        track.dispatchEvent(new Event('ended'));
      }
    },
  };
  window.rig = rig;

  async function pass(ids, signal) {
    const fault = ids.map((id) => rig.faults[id]).find(Boolean);
    if (fault === 'hang') {
      await new Promise((resolve, reject) => {
        held.push(resolve);
        signal?.addEventListener('abort', () => reject(signal.reason));
      });
    }
    rig.pending++;
    await new Promise((resolve) => { setTimeout(resolve, 20); });
    setTimeout(() => { rig.pending--; }, 20);
    if (fault && fault !== 'hang') throw new DOMException('The test has refused it.', fault);
  }

  function register(track, settings) {
    track.getSettings = () => settings;
    track.applyConstraints = async ({ frameRate }) => { settings.frameRate = frameRate?.ideal ?? settings.frameRate; };
    tracks.push(track);
    return track;
  }

  function picture(id, { frameRate }) {
    const canvas = Object.assign(document.createElement('canvas'), { width: 160, height: 90 });
    const drawing = canvas.getContext('2d');
    const [track] = canvas.captureStream().getVideoTracks();
    const timer = setInterval(() => {
      if (track.readyState !== 'live') clearInterval(timer);
      if (id === 'screen' && rig.isStill) return;
      drawing.fillStyle = COLORS[id];
      drawing.fillRect(0, 0, 160, 90);
    }, 1000 / frameRate.ideal);
    return register(track, { deviceId: id, width: 160, height: 90, frameRate: frameRate.ideal });
  }

  function sound(id) {
    context ??= new AudioContext();
    const tone = new OscillatorNode(context, { frequency: TONES[id] });
    const output = new MediaStreamAudioDestinationNode(context);
    tone.connect(new GainNode(context, { gain: 0.3 })).connect(output);
    tone.start();
    return register(output.stream.getAudioTracks()[0], { deviceId: id });
  }

  const idOf = (constraints, standard) => constraints && (constraints.deviceId?.exact ?? standard);
  navigator.mediaDevices.getUserMedia = async ({ video, audio }) => {
    const camera = idOf(video, 'front');
    const microphone = idOf(audio, 'desk');
    await pass([camera, microphone]);
    return new MediaStream([camera && picture(camera, video), microphone && sound(microphone)].filter(Boolean));
  };
  navigator.mediaDevices.getDisplayMedia = async ({ video }) => {
    await pass(['screen']);
    return new MediaStream([picture('screen', video)]);
  };
  navigator.mediaDevices.enumerateDevices = async () => Object.entries({ front: 'videoinput', back: 'videoinput', desk: 'audioinput', headset: 'audioinput' })
    .map(([deviceId, kind]) => ({ deviceId, kind, label: deviceId }));

  const { fetch } = window;
  window.fetch = async (url, options) => {
    await pass(['request'], options?.signal);
    rig.pending++;
    return fetch(url, options).finally(() => setTimeout(() => { rig.pending--; }, 20));
  };
})();
