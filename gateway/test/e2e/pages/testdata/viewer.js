// A plain WHEP viewer of every publication of a room, which names the devices of rig.js that it receives.
(() => {
  const sessions = new Map();
  let context;

  async function watch(room, name) {
    const pc = new RTCPeerConnection();
    const [videoTrack, audioTrack] = ['video', 'audio'].map((kind) => pc.addTransceiver(kind, { direction: 'recvonly' }).receiver.track);
    await pc.setLocalDescription();
    const response = await fetch(`/whep/${room}/${name}`, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription.sdp });
    if (!response.ok) {
      pc.close();
      return null;
    }
    await pc.setRemoteDescription({ type: 'answer', sdp: await response.text() });
    const [video] = [videoTrack, audioTrack].map((track) => Object.assign(document.createElement('video'), { srcObject: new MediaStream([track]), muted: true, autoplay: true }));
    const speaker = Object.assign(new Audio(), { srcObject: new MediaStream([audioTrack]), muted: true, autoplay: true }); // or it is not decoded
    document.body.prepend(video);
    context ??= new AudioContext();
    const analyser = new AnalyserNode(context, { fftSize: 4096, smoothingTimeConstant: 0 });
    const source = context.createMediaStreamSource(speaker.srcObject);
    source.connect(analyser);
    return { pc, video, speaker, source, analyser };
  }

  function pictureOf({ video }) {
    const drawing = new OffscreenCanvas(1, 1).getContext('2d');
    drawing.drawImage(video, 0, 0, 1, 1);
    const channel = drawing.getImageData(0, 0, 1, 1).data.slice(0, 3).findIndex((value) => value > 128);
    return ['front', 'back', 'screen'][channel] ?? '';
  }

  function soundOf({ analyser }) {
    const levels = new Float32Array(analyser.frequencyBinCount);
    analyser.getFloatFrequencyData(levels);
    const peak = Math.max(...levels);
    if (peak < -50) return '';
    return (levels.indexOf(peak) * context.sampleRate) / analyser.fftSize < 660 ? 'desk' : 'headset';
  }

  /** Returns "picture/sound" of each live publication, sorted. */
  window.received = async (room) => {
    const { items = [] } = await (await fetch(`/v1/rooms/${room}/publications`)).json();
    const live = new Map(items.filter((item) => item.live).map(({ session, name }) => [session, name]));
    for (const [id, { pc, video }] of sessions) {
      if (live.has(id)) continue;
      pc.close();
      video.remove();
      sessions.delete(id);
    }
    for (const [id, name] of live) {
      const session = sessions.get(id) ?? await watch(room, name);
      if (session) sessions.set(id, session);
    }
    return [...live.keys()].map((id) => sessions.get(id)).map((s) => (s ? `${pictureOf(s)}/${soundOf(s)}` : 'refused')).sort();
  };
})();
