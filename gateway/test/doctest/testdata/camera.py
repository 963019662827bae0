"""Stands in for a network camera: serves H264 and mono G.711 at rtsp://127.0.0.1/stream."""

import gi

gi.require_versions({"Gst": "1.0", "GstRtspServer": "1.0"})
from gi.repository import GLib, Gst, GstRtspServer

Gst.init([])
factory = GstRtspServer.RTSPMediaFactory()
factory.set_launch(
    "videotestsrc is-live=true pattern=ball ! video/x-raw,format=I420,width=160,height=90,framerate=30/1"
    " ! x264enc tune=zerolatency key-int-max=30 ! video/x-h264,profile=main ! rtph264pay name=pay0 pt=96"
    " audiotestsrc is-live=true ! alawenc ! rtppcmapay name=pay1"
)
server = GstRtspServer.RTSPServer(address="127.0.0.1", service="554")
server.get_mount_points().add_factory("/stream", factory)
server.attach(None)
print("listening", flush=True)
GLib.MainLoop().run()
