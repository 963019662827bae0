/**
 * Audio level metering.
 * @module
 */

/** LevelMeter measures the audio level of a stream. */
export class LevelMeter {
  /** @type {AudioContext | null} */
  #context = null;
  /** @type {AnalyserNode | null} */
  #analyser = null;
  /** @type {MediaStreamAudioSourceNode | null} */
  #source = null;
  #samples = new Float32Array(1024);

  /** @param {MediaStream | null} stream null, or a stream without audio, measures as silence */
  listen(stream) {
    this.#source?.disconnect();
    this.#source = null;
    if (!stream || stream.getAudioTracks().length === 0) return;
    this.#context ??= new AudioContext();
    this.#analyser ??= new AnalyserNode(this.#context, { fftSize: this.#samples.length });
    this.#source = this.#context.createMediaStreamSource(stream);
    this.#source.connect(this.#analyser);
  }

  /** Releases the audio device, until the next call of listen. */
  close() {
    this.listen(null);
    this.#context?.close();
    this.#context = this.#analyser = null;
  }

  /** @returns {number} the current level; 0 to 1 covers -60 dB to 0 dB */
  now() {
    if (!this.#source || !this.#analyser) return 0;
    if (this.#context?.state !== 'running') this.#context?.resume().catch(() => {}); // browsers allow it while the page captures, or after a click
    this.#analyser.getFloatTimeDomainData(this.#samples);
    const power = this.#samples.reduce((sum, sample) => sum + sample * sample, 0) / this.#samples.length;
    const decibels = 10 * Math.log10(power + 1e-9);
    return Math.min(1, Math.max(0, (decibels + 60) / 60));
  }
}
