// Notes when the page's player shows each flash and plays each beep, in Unix milliseconds.
(() => {
  const marks = { flashes: [], beeps: [] };
  window.marks = marks;
  const video = document.querySelector('video');
  const pc = window.__probe.connections.at(-1);
  // The browser draws in software, and its audio must not wait for a core.
  document.body.style.visibility = 'hidden';
  video.style.cssText = 'visibility: visible; position: fixed; inset: 0; width: 64px; height: 36px';

  const context = new OffscreenCanvas(1, 1).getContext('2d', { willReadFrequently: true });
  let wasBright = true;
  const onFrame = (_, { expectedDisplayTime }) => {
    context.drawImage(video, 0, 0);
    const bright = context.getImageData(0, 0, 1, 1).data[1] > 127;
    if (bright && !wasBright) marks.flashes.push(performance.timeOrigin + expectedDisplayTime);
    wasBright = bright;
    video.requestVideoFrameCallback(onFrame);
  };
  video.requestVideoFrameCallback(onFrame);

  const outputDelay = async () => {
    if (!video.srcObject) return 0; // unknown for HLS, so its beeps can only be compared with a control's
    const playout = [...(await pc.getStats()).values()].find(({ type }) => type === 'media-playout');
    return 1000 * playout.totalPlayoutDelay / playout.totalSamplesCount;
  };

  // Samples are stamped when the output device takes them. Web Audio would add a buffer of its own.
  const listen = async (track) => {
    let origin = Infinity; // of the stamps, by the least delayed samples
    let lastLoud = performance.now();
    for await (const data of new MediaStreamTrackProcessor({ track, maxBufferSize: 500 }).readable) {
      origin = Math.min(origin, performance.now() - data.timestamp / 1000);
      const samples = new Float32Array(data.numberOfFrames);
      data.copyTo(samples, { planeIndex: 0, format: 'f32-planar' });
      const index = samples.findIndex((sample) => sample > 0.2);
      const at = origin + data.timestamp / 1000 + 1000 * index / data.sampleRate;
      data.close();
      if (index < 0) continue;
      if (at - lastLoud > 400) marks.beeps.push(performance.timeOrigin + at + await outputDelay());
      lastLoud = at;
    }
  };
  listen((video.srcObject ?? video.captureStream()).getAudioTracks()[0]);
})()
