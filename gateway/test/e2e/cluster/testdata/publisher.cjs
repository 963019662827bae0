// Publishes H264 by WHIP with libdatachannel, with the media handlers and the rules of OBS: a new session
// 2 s after "disconnected", and no further attempt after "failed" or a status other than 201.
// Arguments: the endpoint, and a JSON file with the access units in base64.
const { readFileSync } = require('node:fs');
const { setTimeout: sleep } = require('node:timers/promises');
const rtc = require('node-datachannel');

const [endpoint, file] = process.argv.slice(2);
const frames = JSON.parse(readFileSync(file, 'utf8')).map((frame) => Buffer.from(frame, 'base64'));
const [ssrc, payloadType, clockRate, frameRate] = [0x5eed, 96, 90000, 30];

/** Adds a video track, and returns a function that sends its frame n. */
function addVideo(pc) {
  const video = new rtc.Video('0', 'SendOnly');
  video.addH264Codec(payloadType);
  video.addSSRC(ssrc, 'encoder', 'stream', 'video');
  const track = pc.addTrack(video);
  const config = new rtc.RtpPacketizationConfig(ssrc, 'encoder', payloadType, clockRate);
  const packetizer = new rtc.H264RtpPacketizer('StartSequence', config, 1200);
  packetizer.addToChain(new rtc.RtcpSrReporter(config));
  packetizer.addToChain(new rtc.RtcpNackResponder());
  track.setMediaHandler(packetizer);
  return (n) => {
    config.timestamp = n * (clockRate / frameRate);
    if (track.isOpen()) track.sendMessageBinary(frames[n % frames.length]);
  };
}

/** Publishes until the session ends, and returns the reason. */
async function publish() {
  const pc = new rtc.PeerConnection('encoder', { iceServers: [], disableAutoNegotiation: true });
  const send = addVideo(pc);
  const states = [];
  pc.onStateChange((state) => states.push(state));
  const ending = () => states.find((state) => state === 'disconnected' || state === 'failed');
  pc.setLocalDescription('offer');
  const response = await fetch(endpoint, { method: 'POST', headers: { 'Content-Type': 'application/sdp' }, body: pc.localDescription().sdp });
  if (response.status !== 201) return `status ${response.status}`;
  pc.setRemoteDescription(await response.text(), 'answer');
  while (!ending() && !states.includes('connected')) await sleep(5);
  process.stdout.write('session\n');
  for (let n = 0, start = performance.now(); !ending(); n++) {
    send(n);
    await sleep(start + ((n + 1) * 1000) / frameRate - performance.now());
  }
  pc.close();
  await fetch(new URL(response.headers.get('Location'), response.url), { method: 'DELETE' }).catch(() => {}); // its node may be gone
  return ending();
}

async function main() {
  let reason = await publish();
  for (; reason === 'disconnected'; reason = await publish()) await sleep(2000);
  process.stdout.write(`stopped for good: ${reason}\n`);
  process.exit(1);
}

main();
