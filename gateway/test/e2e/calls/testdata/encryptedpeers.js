// Connects two peer connections inside an encrypted /meet page, and returns what the
// receiving one has decoded after some seconds of media.
async ({ senderEncrypts, receiverEncrypts, negotiation }) => {
  const { parseKey, startEncryption } = await import('/assets/client/encryption/encryption.js');
  window.encryption ??= parseKey(location.hash.split('=')[1], 'secret').then((key) => startEncryption(key, () => {}, new AbortController().signal));
  const encrypting = await window.encryption;
  const [sender, receiver] = [senderEncrypts, receiverEncrypts].map((encrypts) => (encrypts ? encrypting({}) : new RTCPeerConnection()));
  window.ownSound ??= navigator.mediaDevices.getUserMedia({ audio: true });
  const stream = new MediaStream([...(await window.ownSound).getTracks(), ...document.querySelector('#preview').srcObject.getTracks()]);
  const addTracks = (pc) => stream.getTracks().forEach((track) => pc.addTrack(track, stream));
  const pause = () => new Promise((resolve) => { setTimeout(resolve, 200); });
  const describe = async (pc) => {
    await pc.setLocalDescription();
    while (pc.iceGatheringState !== 'complete') await pause();
    const { type, sdp } = pc.localDescription;
    return { type, sdp: negotiation === 'without SSRCs' ? sdp.replace(/^a=ssrc.*\r\n/gm, '') : sdp };
  };
  const video = Object.assign(document.createElement('video'), { autoplay: true, srcObject: new MediaStream() });
  receiver.addEventListener('track', ({ track }) => video.srcObject.addTrack(track));

  const [offerer, answerer] = negotiation === 'sender offers' || negotiation === 'without SSRCs' ? [sender, receiver] : [receiver, sender];
  if (negotiation === 'receiver offers') for (const kind of ['audio', 'video']) offerer.addTransceiver(kind, { direction: 'recvonly' });
  else addTracks(offerer);
  await answerer.setRemoteDescription(await describe(offerer));
  await pause(); // a transform that is set only with the track may come too late
  if (answerer === sender) addTracks(sender);
  await offerer.setRemoteDescription(await describe(answerer));

  for (;;) {
    await pause();
    const inbound = [...(await receiver.getStats()).values()].filter((s) => s.type === 'inbound-rtp');
    const [audio, picture] = ['audio', 'video'].map((kind) => inbound.find((s) => s.kind === kind));
    const wanted = senderEncrypts && receiverEncrypts;
    const result = { frames: picture?.framesDecoded ?? 0, audible: audio?.totalAudioEnergy > 1e-6 };
    if (wanted ? result.frames > 0 && result.audible : audio?.packetsReceived > 120 && picture?.packetsReceived > 10) {
      sender.close();
      receiver.close();
      return result;
    }
  }
}
