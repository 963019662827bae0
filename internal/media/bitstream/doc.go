// Package bitstream parses the parts of video bitstreams that forwarding and recording
// need: keyframe boundaries, parameter sets, frame headers and RTP payload descriptors.
//
// Only [Scanner] and [H265Order] keep state. The parsers do not allocate per packet,
// and they check every length that they read.
package bitstream
