package frames

import "time"

// Range is an inclusive range of packet sequence numbers.
type Range struct{ First, Last uint64 }

// Unit is a frame, a report of missing packets, or both. Sequence numbers are
// packet.Packet.Seq.
type Unit struct {
	Frame        // Data is nil if the unit only reports a loss
	Track *Track // describes this and later frames; nil if unchanged

	// Rotation is how far the frame must be turned clockwise: 0, 90, 180 or 270 degrees.
	Rotation int

	// First and Last are the sequence numbers of the frame's packets, including any
	// padding since the previous frame.
	First, Last uint64
	Arrived     time.Time // arrival time of the last packet

	// Losses between the previous unit and this one:
	Missing []Range // packets that arrived too late or not at all
	Dropped int     // frames that arrived in whole or in part but cannot be decoded
}
