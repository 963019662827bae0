// Package share tells the participants of a shared recording that they can watch it.
//
// [Attendance] notes who takes part, in the recording's manifest. That list alone decides access.
// Once the recording can be played, [Notifier] writes one notice to the registry. Every node
// indexes the notices in its [Inbox], and sends them to the event streams that it serves.
package share
