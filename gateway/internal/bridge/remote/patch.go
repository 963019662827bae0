package remote

import (
	"context"
	"errors"
	"net/url"
	"strings"

	"github.com/sluicemedia/sluice/cluster"
	"github.com/sluicemedia/sluice/gateway/internal/node/access"
	"github.com/sluicemedia/sluice/gateway/internal/node/problem"
	"github.com/sluicemedia/sluice/internal/base/jsonbody"
)

// patchAttempts is how often a patch is applied while other changes get ahead of it.
const patchAttempts = 8

// Patch changes some settings. Null restores a default.
type Patch struct {
	URL, Secret, Fingerprint, Publication jsonbody.Field[string]
	OnDemand, Enabled                     jsonbody.Field[bool]
	// Verify refuses a URL, secret or fingerprint with which a source does not connect.
	Verify bool
}

// Apply changes the settings that the patch names.
func (p Patch) Apply(e *Endpoint, o *Options) {
	p.URL.Apply(&e.URL)
	p.Secret.Apply(&e.Secret)
	p.Fingerprint.Apply(&o.Fingerprint)
	p.Publication.Apply(&o.Publication)
	p.OnDemand.Apply(&o.OnDemand)
	if p.Enabled.Set {
		o.Disabled = !p.Enabled.Null && !p.Enabled.Value
	}
}

// onlyDisables reports whether the patch sets enabled to false, and nothing else.
func (p Patch) onlyDisables() bool {
	return p == Patch{Enabled: jsonbody.Field[bool]{Set: true}}
}

// Patch changes a source or destination. It does not send a stored secret to another server,
// where the caller could read it.
func (s *Service) Patch(ctx context.Context, caller access.Principal, id ID, p Patch) (info Info, err error) {
	if _, err := s.room(id.Room); err != nil {
		return Info{}, err
	}
	for range patchAttempts {
		info, err = s.patchOnce(ctx, caller, id, p)
		if !errors.Is(err, cluster.ErrConflict) {
			break
		}
		if err := s.cfg.Node.CatchUp(ctx); err != nil {
			return Info{}, err
		}
	}
	return info, err
}

func (s *Service) patchOnce(ctx context.Context, caller access.Principal, id ID, p Patch) (Info, error) {
	item, exists := s.cfg.Node.Registry.Item(id.Kind.item(), id.Room, id.Name)
	if !exists {
		return Info{}, id.notFound()
	}
	old := decode(id.Kind, item)
	if p.onlyDisables() {
		return s.disable(ctx, old)
	}
	endpoint, err := s.cfg.Key.open(old)
	if err != nil && (!p.URL.Set || !p.Secret.Set) {
		return Info{}, problem.InvalidField("url and secret are needed again, because %v.", err)
	}
	r := record{id: id, revision: old.revision, Endpoint: endpoint, Options: old.Options}
	p.Apply(&r.Endpoint, &r.Options)
	if removesSecret := p.Secret.Set && r.Secret == ""; id.Kind == Source && !removesSecret {
		r.inheritLogin(endpoint)
	}
	r, err = s.check(ctx, caller, r)
	if err != nil {
		return Info{}, err
	}
	if !p.Secret.Set && r.Secret != "" && r.Target != old.Target {
		return Info{}, problem.InvalidField("secret is needed again when the scheme, host or port changes. Send null for none.")
	}
	if p.Verify && (p.URL.Set || p.Secret.Set || p.Fingerprint.Set) {
		if err := s.verify(ctx, caller, r); err != nil {
			return Info{}, err
		}
	}
	info, _, err := s.store(ctx, caller, r)
	return info, err
}

// inheritLogin gives a source's new URL the user and password that it lacks from the old one, if both
// have the same scheme, host and port. The caller cannot repeat them, because they are never shown.
func (r *record) inheritLogin(old Endpoint) {
	r.normalize()
	before, oldAddress, oldErr := old.parse(Source)
	after, address, err := r.parse(Source)
	if oldErr != nil || err != nil || before.User == nil || after.Scheme != before.Scheme || address != oldAddress {
		return
	}
	login := before.User
	scheme, rest, _ := strings.Cut(r.URL, "://") // URL.String could escape the path differently
	if after.User != nil {
		password, hadPassword := login.Password()
		if _, hasPassword := after.User.Password(); hasPassword || !hadPassword {
			return
		}
		login = url.UserPassword(after.User.Username(), password)
		authority := rest[:strings.IndexAny(rest+"/", "/?")]
		rest = rest[strings.LastIndexByte(authority, '@')+1:]
	}
	r.URL = scheme + "://" + login.String() + "@" + rest
}

// disable switches a stored record off. It neither decrypts nor checks the endpoint, so it also
// works after the address was disallowed or the key was lost.
func (s *Service) disable(ctx context.Context, r record) (Info, error) {
	if r.Disabled {
		return s.describe(r), nil
	}
	r.Disabled = true
	item, err := s.write(ctx, r)
	if err != nil {
		return Info{}, err
	}
	s.cfg.Reconcile(r.id.Room)
	return s.describe(decode(r.id.Kind, item)), nil
}
