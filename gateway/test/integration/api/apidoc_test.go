//go:build e2e

package api_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/getkin/kin-openapi/openapi3"

	"github.com/sluicemedia/sluice/gateway/test/fixture"
	"github.com/sluicemedia/sluice/internal/test/testenv"
)

// TestAPIReference checks that docs/reference/api.md matches openapi.yaml.
func TestAPIReference(t *testing.T) {
	t.Parallel()
	want := renderReference(t, fixture.LoadOpenAPI(t))
	testenv.WantGenerated(t, "docs/reference/api.md", want, *update)
	for _, word := range []string{"### POST /v1/rooms", "#### Fields of room", "| `name` |"} {
		if !strings.Contains(want, word) {
			t.Errorf("the reference has no %q", word)
		}
	}
}

// reference renders openapi.yaml as Markdown. It omits HEAD and OPTIONS.
type reference struct {
	strings.Builder
	t    *testing.T
	used map[string]*openapi3.Schema
	// first holds, for each paragraph of a route, the route in which it first appeared.
	first map[string]string
}

const referenceIntroduction = "# API reference\n\nGenerated from [openapi.yaml](../../openapi.yaml), which a node serves at `/openapi.yaml`; do not edit. " +
	"In the examples, `$URL` is the node's base URL, `$AUTH` is `Authorization: Bearer TOKEN`, and the other variables are parameters. " +
	"Any route may return a [problem](#fields-of-problem).\n\n"

func renderReference(t *testing.T, doc *openapi3.T) string {
	t.Helper()
	r := &reference{t: t, used: map[string]*openapi3.Schema{"problem": doc.Components.Schemas["problem"].Value}, first: map[string]string{}}
	index := ""
	for _, tag := range doc.Tags {
		title := strings.ToUpper(tag.Name[:1]) + tag.Name[1:]
		fmt.Fprintf(r, "## %s\n\n%s\n\n", title, tag.Description)
		var links []string
		for _, path := range slices.Sorted(maps.Keys(doc.Paths.Map())) {
			item, linked := doc.Paths.Value(path), false
			for _, method := range []string{"GET", "POST", "PUT", "PATCH", "DELETE"} {
				if op := item.GetOperation(method); op != nil && slices.Contains(op.Tags, tag.Name) {
					r.writeOperation(method, path, op, item.Parameters)
					if !linked {
						links, linked = append(links, linkTo("`"+path+"`", method+" "+path)), true
					}
				}
			}
		}
		index += fmt.Sprintf("- **%s:** %s\n", title, strings.Join(links, ", "))
	}
	r.WriteString("## Objects\n\n")
	for done := map[string]bool{}; len(done) < len(r.used); {
		for _, name := range slices.Sorted(maps.Keys(r.used)) {
			if !done[name] {
				done[name] = true
				writeObject(&r.Builder, name, r.used[name], r.used)
			}
		}
	}
	return referenceIntroduction + doc.Info.Description + "\n" + index + "\n" + r.String()
}

func linkTo(text, heading string) string {
	return "[" + text + "](#" + strings.NewReplacer(" ", "-", "/", "", "{", "", "}", "", ".", "").Replace(strings.ToLower(heading)) + ")"
}

// writeOnce writes a paragraph, or refers to an earlier route that has the same long one.
func (r *reference) writeOnce(route, label, text string) {
	switch earlier := r.first[text]; {
	case text == "":
	case earlier != "" && len(text) > 150:
		fmt.Fprintf(r, "%s: as in %s.\n\n", label, linkTo(earlier, earlier))
	default:
		r.first[text] = route
		r.WriteString(strings.TrimSpace(text) + "\n\n")
	}
}

func (r *reference) writeOperation(method, path string, op *openapi3.Operation, shared openapi3.Parameters) {
	route := method + " " + path
	fmt.Fprintf(r, "### %s\n\n%s.\n\n", route, strings.TrimSuffix(op.Summary, "."))
	r.writeOnce(route, "Details", op.Description)
	fmt.Fprintf(r, "```sh\n%s\n```\n\n", r.example(method, path, op))
	rows := ""
	for _, p := range slices.Concat(shared, op.Parameters) {
		v := p.Value
		if description := oneLine(cmp.Or(v.Description, v.Schema.Value.Description)); v.In != "path" || description != "" {
			rows += fmt.Sprintf("| `%s` | %s | %s | %s |\n", v.Name, v.In, typeOf(v.Schema, r.used), description)
		}
	}
	if rows != "" {
		r.writeOnce(route, "Parameters", "| Parameter | In | Type | Description |\n|---|---|---|---|\n"+rows)
	}
	if body := op.RequestBody; body != nil {
		kinds, fields := r.content(body.Value.Content)
		r.writeOnce(route, "Request", strings.TrimSpace("Request:"+kinds+" "+oneLine(body.Value.Description))+"\n"+fields)
	}
	responses := ""
	for _, status := range slices.Sorted(maps.Keys(op.Responses.Map())) {
		if status == "default" {
			continue
		}
		resp, headers := op.Responses.Value(status).Value, ""
		for _, name := range slices.Sorted(maps.Keys(resp.Headers)) {
			if resp.Headers[name].Value.Required {
				headers += " `" + name + "`"
			}
		}
		if headers != "" {
			headers = " Headers:" + headers + "."
		}
		kinds, fields := r.content(resp.Content)
		responses += fmt.Sprintf("**%s** %s%s%s\n%s\n", status, oneLine(*resp.Description), headers, kinds, fields)
	}
	r.writeOnce(route, "Responses", responses)
}

// content returns the media types of a body, and the table of its fields unless they have a name.
func (r *reference) content(c openapi3.Content) (kinds, fields string) {
	for _, kind := range slices.Sorted(maps.Keys(c)) {
		var rows strings.Builder
		if of := typeOf(c[kind].Schema, r.used); of == "" || of == "string" || of == "object" {
			kinds += " `" + kind + "`."
		} else {
			kinds += " `" + kind + "`: " + of + "."
		}
		if s := c[kind].Schema; s != nil && s.Ref == "" {
			writeFields(&rows, "", s.Value, r.used)
		}
		if rows.Len() > 0 && fields == "" {
			fields = "\n" + fieldsHeader + rows.String()
		}
	}
	return kinds, fields
}

var placeholder = regexp.MustCompile(`\{(\w+)\}`)

// example returns a curl command. LoadOpenAPI has checked its body against the schema.
func (r *reference) example(method, path string, op *openapi3.Operation) string {
	command, target := "curl", "$URL"+placeholder.ReplaceAllString(path, "$$$1")
	if method != "GET" {
		command += " -X " + method
	}
	switch {
	case strings.HasSuffix(path, "/join"): // the example has a password
	case strings.HasSuffix(path, "/join/wait"):
		command += ` -H "Authorization: Bearer $ticket"`
	case op.Security == nil || len(*op.Security) > 0:
		command += ` -H "$AUTH"`
	}
	query := url.Values{}
	for _, p := range op.Parameters {
		switch v := p.Value; {
		case v.Example != nil && v.In == "header":
			command += fmt.Sprintf(" -H '%s: %v'", v.Name, v.Example)
		case v.Required && v.In == "query":
			query.Set(v.Name, fmt.Sprint(v.Example))
		}
	}
	command += ` "` + strings.TrimSuffix(target+"?"+query.Encode(), "?") + `"`
	if op.RequestBody == nil {
		return command
	}
	content := op.RequestBody.Value.Content
	body := content["application/json"]
	if body == nil {
		kind := slices.Max(slices.Collect(maps.Keys(content)))
		return command + " -H 'Content-Type: " + kind + "' --data-binary @body.sdp"
	}
	value := body.Example
	if value == nil {
		value = body.Schema.Value.Example
	}
	text, err := json.Marshal(value)
	if value == nil || err != nil {
		r.t.Errorf("%s %s has no example of its body", method, path)
	}
	return command + " -d '" + string(text) + "'"
}

const fieldsHeader = "| Field | Type | Description |\n|---|---|---|\n"

func writeObject(b *strings.Builder, name string, s *openapi3.Schema, used map[string]*openapi3.Schema) {
	fmt.Fprintf(b, "#### Fields of %s\n\n", name)
	if s.Description != "" {
		fmt.Fprintf(b, "%s\n\n", strings.TrimSpace(s.Description))
	}
	b.WriteString(fieldsHeader)
	writeFields(b, "", s, used)
	b.WriteString("\n")
}

// writeFields writes the fields of an object and of its unnamed nested objects.
func writeFields(b *strings.Builder, prefix string, s *openapi3.Schema, used map[string]*openapi3.Schema) {
	for _, part := range slices.Concat(s.AllOf, s.OneOf) {
		if part.Ref == "" {
			writeFields(b, prefix, part.Value, used)
		} else if prefix == "" {
			fmt.Fprintf(b, "| … | %s | Its fields. |\n", typeOf(part, used))
		}
	}
	for _, field := range slices.Sorted(maps.Keys(s.Properties)) {
		of := s.Properties[field]
		required := ""
		if slices.Contains(s.Required, field) {
			required = ", required"
		}
		fmt.Fprintf(b, "| `%s%s` | %s%s | %s |\n", prefix, field, typeOf(of, used), required, describeField(of.Value))
		if of.Ref == "" {
			writeFields(b, prefix+field+".", of.Value, used)
			if items := of.Value.Items; items != nil && items.Ref == "" {
				writeFields(b, prefix+field+"[].", items.Value, used)
			}
		}
	}
}

// describeField returns the description of a field, and those of its values.
func describeField(s *openapi3.Schema) string {
	text := oneLine(s.Description)
	meanings, _ := s.Extensions["x-enumDescriptions"].(map[string]any)
	for _, value := range slices.Sorted(maps.Keys(meanings)) {
		text += fmt.Sprintf("<br>`%s`: %s", value, meanings[value])
	}
	return text
}

var refName = regexp.MustCompile(`[^/]+$`)

// typeOf describes the type of a schema and records the named objects that it refers to
// in used.
func typeOf(ref *openapi3.SchemaRef, used map[string]*openapi3.Schema) string {
	if ref == nil {
		return ""
	}
	s := ref.Value
	if ref.Ref != "" && len(s.Properties)+len(s.AllOf) > 0 {
		name := refName.FindString(ref.Ref)
		used[name] = s
		return "[" + name + "](#fields-of-" + strings.ToLower(name) + ")"
	}
	var words []string
	for _, of := range append(slices.Clone(s.OneOf), s.AnyOf...) {
		words = append(words, typeOf(of, used))
	}
	for _, of := range s.AllOf {
		words = append(words, typeOf(of, used))
	}
	switch {
	case len(s.Enum) > 0:
		for _, v := range s.Enum {
			words = append(words, fmt.Sprintf("`%v`", strings.Replace(fmt.Sprint(v), "<nil>", "null", 1)))
		}
	case s.Items != nil:
		words = append(words, "array of "+typeOf(s.Items, used))
	case s.Type != nil:
		words = append(words, s.Type.Slice()...)
	}
	return strings.Join(words, " or ")
}

func oneLine(text string) string {
	return strings.ReplaceAll(strings.Join(strings.Fields(text), " "), "|", "\\|")
}
