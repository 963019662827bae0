// Package rawio moves media through sockets and pipes without involving Go's scheduler.
//
// An ordinary system call wakes the runtime's monitor thread if the process was idle, and that
// thread then polls for a while. For a stream that wakes the node once per frame, this costs more
// than reading the frame. A call that cannot block does not need the monitor.
package rawio
