//go:build e2e && chart && linux

package deploy_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sluicemedia/sluice/gateway/gatewaytest"
)

// schemas holds the Kubernetes OpenAPI schemas. kinds is keyed by "group/version Kind".
type schemas struct {
	definitions map[string]*schema
	kinds       map[string]*schema
}

type schema struct {
	Ref                  string             `json:"$ref"`
	Type                 string             `json:"type"`
	Format               string             `json:"format"`
	Properties           map[string]*schema `json:"properties"`
	AdditionalProperties *schema            `json:"additionalProperties"`
	Items                *schema            `json:"items"`
	Required             []string           `json:"required"`
	Kinds                []struct {
		Group, Version, Kind string
	} `json:"x-kubernetes-group-version-kind"`
}

func readSchemas(t *testing.T) *schemas {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(gatewaytest.Tools(t), "kubernetes.json"))
	if err != nil {
		t.Fatalf("%v: run scripts/deps", err)
	}
	var document struct {
		Definitions map[string]*schema `json:"definitions"`
	}
	if err := json.Unmarshal(text, &document); err != nil {
		t.Fatal(err)
	}
	s := &schemas{document.Definitions, map[string]*schema{}}
	for _, d := range document.Definitions {
		for _, k := range d.Kinds {
			s.kinds[strings.TrimPrefix(k.Group+"/"+k.Version, "/")+" "+k.Kind] = d
		}
	}
	return s
}

// validate lists the fields that Kubernetes would reject or silently ignore.
func (s *schemas) validate(object map[string]any) []string {
	kind := fmt.Sprint(object["apiVersion"], " ", object["kind"])
	definition := s.kinds[kind]
	if definition == nil {
		return []string{kind + " is not known"}
	}
	return s.check(kind, definition, object)
}

func (s *schemas) check(path string, want *schema, value any) (faults []string) {
	if name, ok := strings.CutPrefix(want.Ref, "#/definitions/"); ok {
		want = s.definitions[name]
	}
	var fits bool
	switch value := value.(type) {
	case nil:
		return []string{path + " is empty"}
	case map[string]any:
		fits = want.Type == "object" || want.Type == ""
		for _, name := range want.Required {
			if _, ok := value[name]; !ok {
				faults = append(faults, path+"."+name+" is missing")
			}
		}
		for name, inner := range value {
			definition := want.Properties[name]
			if definition == nil {
				definition = want.AdditionalProperties
			}
			if definition == nil {
				faults = append(faults, path+"."+name+" is not known")
				continue
			}
			faults = append(faults, s.check(path+"."+name, definition, inner)...)
		}
	case []any:
		fits = want.Type == "array"
		for i, inner := range value {
			if fits {
				faults = append(faults, s.check(fmt.Sprintf("%s[%d]", path, i), want.Items, inner)...)
			}
		}
	case string:
		fits = want.Type == "string"
	case bool:
		fits = want.Type == "boolean"
	default: // a number; a quantity is a string that may be written as one
		fits = want.Type == "integer" || want.Type == "number" || want.Format == "int-or-string" || strings.HasSuffix(path, ".cpu")
	}
	if !fits {
		faults = append(faults, fmt.Sprintf("%s: %v is no %s", path, value, want.Type))
	}
	slices.Sort(faults)
	return faults
}

// TestSchemasFindFaults checks that validate reports invalid manifests.
func TestSchemasFindFaults(t *testing.T) {
	got := readSchemas(t).validate(map[string]any{
		"apiVersion": "policy/v1", "kind": "PodDisruptionBudget",
		"spec": map[string]any{"maxUnavailable": true, "selektor": map[string]any{}},
	})
	want := []string{"policy/v1 PodDisruptionBudget.spec.maxUnavailable: true is no string", "policy/v1 PodDisruptionBudget.spec.selektor is not known"}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
