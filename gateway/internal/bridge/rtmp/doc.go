// Package rtmp receives streams from RTMP encoders and sends streams to RTMP servers.
//
// Section numbers refer to Adobe's RTMP specification 1.0. Audio and video messages are the tags
// of annex E of the FLV specification 10.1, or those of Enhanced RTMP version 2.
//
// The package has its own chunk and AMF parsers, because it must limit what a peer can make it
// allocate, also within a message.
package rtmp
