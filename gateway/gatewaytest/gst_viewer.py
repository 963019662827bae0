"""A WHEP viewer on webrtcbin: gst_viewer.py URL CAPS...

Like whepsrc, it adds a receiving transceiver for each caps string and posts one
complete offer. It prints "session URL", then "video CRC" for each decoded frame
and "audio PEAK" for each decoded buffer.
"""

import array
import sys
import time
import urllib.request
import zlib

import gi

gi.require_version("Gst", "1.0")
gi.require_version("GstSdp", "1.0")
gi.require_version("GstWebRTC", "1.0")
from gi.repository import Gst, GstSdp, GstWebRTC

DECODERS = {
    "H264": "rtph264depay ! h264parse ! avdec_h264",
    "VP8": "rtpvp8depay ! vp8dec",
    "OPUS": "rtpopusdepay ! opusdec ! audio/x-raw,format=S16LE",
}


def emit(line):
    sys.stdout.write(line + "\n")  # one write: several threads print
    sys.stdout.flush()


def call(signal, argument):
    """Emits an action signal of webrtcbin and returns a copy of its reply, if any."""
    promise = Gst.Promise.new()
    webrtc.emit(signal, argument, promise)
    promise.wait()
    reply = promise.get_reply()
    if reply is None:
        return None
    if reply.has_field("error"):
        sys.exit(f"{signal}: {reply.to_string()}")
    return reply.copy()


def on_decoded(_sink, buffer, _pad, kind):
    data = buffer.extract_dup(0, buffer.get_size())
    value = zlib.crc32(data) if kind == "video" else max(array.array("h", data), default=0)
    emit(f"{kind} {value}")


def on_pad(_webrtc, pad):
    caps = pad.get_current_caps() or pad.query_caps(None)
    fields = caps.get_structure(0)
    decoder = DECODERS[fields.get_string("encoding-name")]
    branch = Gst.parse_bin_from_description(f"queue ! {decoder} ! fakesink name=sink signal-handoffs=true async=false", True)
    branch.get_by_name("sink").connect("handoff", on_decoded, fields.get_string("media"))
    pipeline.add(branch)
    branch.sync_state_with_parent()
    pad.link(branch.get_static_pad("sink"))


Gst.init([])
pipeline = Gst.Pipeline.new()
webrtc = Gst.ElementFactory.make("webrtcbin")
webrtc.props.bundle_policy = GstWebRTC.WebRTCBundlePolicy.MAX_BUNDLE
webrtc.connect("pad-added", on_pad)
pipeline.add(webrtc)
pipeline.set_state(Gst.State.PLAYING)
for text in sys.argv[2:]:
    webrtc.emit("add-transceiver", GstWebRTC.WebRTCRTPTransceiverDirection.RECVONLY, Gst.Caps.from_string(text))

created = call("create-offer", None)
call("set-local-description", created.get_value("offer"))
while webrtc.props.ice_gathering_state != GstWebRTC.WebRTCICEGatheringState.COMPLETE:
    time.sleep(0.02)
local = webrtc.props.local_description
offer = local.sdp.as_text()
emit(offer)
request = urllib.request.Request(sys.argv[1], offer.encode(), {"Content-Type": "application/sdp"})
with urllib.request.urlopen(request) as response:
    emit("session " + response.headers["Location"])
    _, answer = GstSdp.SDPMessage.new_from_text(response.read().decode())
call("set-remote-description", GstWebRTC.WebRTCSessionDescription.new(GstWebRTC.WebRTCSDPType.ANSWER, answer))

error = pipeline.get_bus().timed_pop_filtered(Gst.CLOCK_TIME_NONE, Gst.MessageType.ERROR)
sys.exit(str(error.parse_error()))
