package sfu

import (
	"cmp"
	"time"
)

const (
	// failoverSilence is how long the program must send no media before the backup
	// replaces it.
	failoverSilence = time.Second
	// failbackTime is how long it must then send without such a gap to return.
	failbackTime = 10 * time.Second
	// silencePoll is how often a silent publisher is checked, since packets do not
	// take the room's lock.
	silencePoll = 200 * time.Millisecond
)

// failover is the state of a room's backup. It is guarded by the room's lock.
type failover struct {
	active      bool      // the backup is the program
	replaced    bool      // it took over from a primary, rather than starting before one
	selected    string    // Settings.Program when the state was last updated
	primary     string    // the publication that the backup stands in for
	leftAt      time.Time // when its session ended; zero while it is live
	steadySince time.Time // start of the primary's current run of media; zero while it is silent
	upstream    string    // see Follower.SetProgram
}

// Program returns the publications that supply the video and the audio for viewers that
// name none. Both are "" if there is no program.
func (f *Follower) Program() (video, audio string) {
	f.room.mu.Lock()
	defer f.room.mu.Unlock()
	return f.room.program, f.room.programAudio
}

// SetProgram records the program of the node that the room is relayed from. Only the
// publishers' node can measure their silence, so it decides when the backup is used. It also
// chooses among the cameras.
func (f *Follower) SetProgram(name string) {
	r := f.room
	r.mu.Lock()
	defer r.unlockAndNotifyAsync()
	r.failover.upstream = name
	if now := time.Now(); !r.removed && r.chooseProgram(now) {
		r.refresh(now)
	}
}

// chooseProgram updates the program and its next deadline, and reports whether the
// program changed.
func (r *room) chooseProgram(now time.Time) (changed bool) {
	r.deadlines.program = time.Time{}
	f, wasBackup := &r.failover, r.failover.active
	if f.selected != r.settings.Program { // a moderator's cut does not wait
		f.selected, f.primary, f.active = r.settings.Program, "", false
	}
	primary := r.trackPrimary(now)
	r.updateFailover(primary, now)
	if f.active != wasBackup {
		f.replaced = f.active && r.program != "" && r.program != r.settings.Backup
		r.rooms.log.Info("backup changed", "room", r.name, "backup", r.settings.Backup, "on_air", f.active)
	}
	program, audio := primary, r.settings.ProgramAudio
	if f.active {
		program = r.settings.Backup
		if audio == primary {
			audio = program
		}
	}
	if program == "" || !r.isLive(audio) {
		audio = program
	}
	if program == r.program && audio == r.programAudio && f.active == wasBackup {
		return false
	}
	r.program, r.programAudio = program, audio
	r.emit(Event{Type: ProgramChanged, Publication: program, Audio: audio, Backup: f.active})
	return true
}

// primary returns the selected program if it is live. Without a selection, it returns the first that
// is live of "main", the mix, a camera and the program's audio.
func (r *room) primary() string {
	s := &r.settings
	switch {
	case r.isLive(s.Program):
		return s.Program
	case s.Program != "":
		return ""
	case r.isLive(mainPublication) && s.Backup != mainPublication:
		return mainPublication
	case r.isLive(s.Mix) && s.Backup != s.Mix:
		return s.Mix
	}
	camera := r.chooseCamera()
	if camera == "" && r.isLive(s.ProgramAudio) && !r.isLive(s.Backup) {
		return s.ProgramAudio
	}
	return camera
}

// chooseCamera returns the current primary while it is live, or else the oldest camera, or "".
//
// That choice depends on the room's history, so the publishers' node makes it for the others. While a room
// moves, two nodes have publishers. Each keeps a local primary, or they could swap their choices forever.
func (r *room) chooseCamera() string {
	current, upstream := cmp.Or(r.failover.primary, r.program), r.failover.upstream
	switch {
	case r.isCamera(current) && !r.isRelayed(current):
		return current
	case r.isCamera(upstream) && r.isRelayed(upstream):
		return upstream
	case r.isCamera(current):
		return current
	}
	awaitsUpstream := upstream != "" && !r.isLive(upstream) // publications are announced one by one
	var oldest *publication
	for name, p := range r.publications {
		if !r.isCamera(name) || awaitsUpstream && r.isRelayed(name) {
			continue
		}
		if oldest == nil || p.isOlderThan(oldest) {
			oldest = p
		}
	}
	if oldest == nil {
		return ""
	}
	return oldest.name
}

// isCamera reports whether a publication is live, and neither the backup nor the program's audio.
func (r *room) isCamera(name string) bool {
	return r.isLive(name) && name != r.settings.Backup && name != r.settings.ProgramAudio
}

// isRelayed reports whether the publisher of a live publication is on another node.
func (r *room) isRelayed(name string) bool { return r.publications[name].current.relayed != nil }

// isOlderThan orders live publications by their start, and then by name.
func (p *publication) isOlderThan(other *publication) bool {
	return cmp.Or(p.current.startTime().Compare(other.current.startTime()), cmp.Compare(p.name, other.name)) < 0
}

func (r *room) isLive(name string) bool {
	p := r.publications[name]
	return p != nil && p.live()
}

// trackPrimary returns the primary, or "" while the backup stands in for one that has left.
// A publication that was already live then, such as a guest, does not succeed it.
func (r *room) trackPrimary(now time.Time) string {
	f, next := &r.failover, r.primary()
	if f.primary != "" && !r.isLive(f.primary) && r.isLive(r.settings.Backup) {
		if f.leftAt.IsZero() {
			f.leftAt = now
		}
		if next == "" {
			return ""
		}
		if c := r.publications[next].current; c.relayed == nil && !c.since.After(f.leftAt) {
			return ""
		}
	}
	f.primary, f.leftAt = next, time.Time{}
	return next
}

// updateFailover decides whether the backup replaces primary, which is live or "".
func (r *room) updateFailover(primary string, now time.Time) {
	f, backup := &r.failover, r.settings.Backup
	switch {
	case backup == primary || !r.isLive(backup):
		f.active = false
	case primary == "":
		f.active, f.steadySince = true, time.Time{}
	case r.isRelayed(primary):
		f.active = f.upstream == backup
	default:
		f.update(r.isSending(primary, now), r.isSending(backup, now), now, &r.deadlines.program)
	}
}

// update applies the timeouts, and lowers *next to when the primary may return.
func (f *failover) update(primarySends, backupSends bool, now time.Time, next *time.Time) {
	if !primarySends {
		f.active, f.steadySince = f.active || backupSends, time.Time{}
		return
	}
	if f.steadySince.IsZero() {
		f.steadySince = now
	}
	f.active = f.active && f.replaced && backupSends && !due(f.steadySince.Add(failbackTime), now, next)
}

// isSending reports whether a live publication has sent media within failoverSilence,
// and schedules the next check. Muted media and a standby count.
func (r *room) isSending(name string, now time.Time) bool {
	c := r.publications[name].current
	if c.relayed != nil { // this node receives only what its viewers need
		return true
	}
	last := c.lastActiveTime(now)
	if last.IsZero() { // it has just taken over
		last = c.since
	}
	if due(last.Add(failoverSilence), now, &r.deadlines.program) {
		due(now.Add(silencePoll), now, &r.deadlines.program)
		return false
	}
	return true
}

// publicationOf returns the publication that supplies one kind of the viewer's media.
// p is the one that supplies its video.
func (s *Subscription) publicationOf(k kind, p *publication) *publication {
	if k == audio && s.name == "" && p != nil {
		return s.room.publications[s.room.programAudio]
	}
	return p
}
