package flagvalue

import (
	"reflect"
	"regexp"

	"github.com/alecthomas/kong"
)

// Tolerant makes a parser pass every value through [Canonical], accept --no-NAME for
// every switch, and accept a negative number after a flag.
func Tolerant() kong.Option {
	return forEachValue(func(v *kong.Value) {
		if _, wrapped := v.Mapper.(*mapper); !wrapped { // Visit can reach a value twice
			v.Mapper = &mapper{Mapper: v.Mapper, isBool: v.IsBool()}
		}
		if v.Flag != nil && isSwitch(v) {
			v.Tag.Negatable = "no-" + v.Name
		}
	})
}

// SeparateSwitchValues makes a word such as false after a switch the value of that
// switch, and not an argument of the command. It must follow [Tolerant].
func SeparateSwitchValues() kong.Option {
	return forEachValue(func(v *kong.Value) {
		if m, ok := v.Mapper.(*mapper); ok {
			m.takesWord = isSwitch(v)
		}
	})
}

func forEachValue(change func(*kong.Value)) kong.Option {
	return kong.PostBuild(func(k *kong.Kong) error {
		return kong.Visit(k.Model, func(node kong.Visitable, next kong.Next) error {
			if v, ok := node.(*kong.Value); ok {
				change(v)
			}
			return next(nil)
		})
	})
}

// valueType returns the type of a value. An optional value is a pointer to that type.
func valueType(v *kong.Value) reflect.Type {
	if v.Target.Kind() == reflect.Pointer {
		return v.Target.Type().Elem()
	}
	return v.Target.Type()
}

// isSwitch reports whether v is a bool. The types of --help and --version are not.
func isSwitch(v *kong.Value) bool { return valueType(v) == reflect.TypeFor[bool]() }

// mapper respells a value before kong's own mapper parses it.
type mapper struct {
	kong.Mapper
	isBool    bool
	takesWord bool
}

func (m *mapper) IsBool() bool { return m.isBool }

func (m *mapper) Decode(ctx *kong.DecodeContext, target reflect.Value) error {
	token := ctx.Scan.Peek()
	if raw, isText := token.Value.(string); isText && m.isValue(token, raw) {
		value, err := Canonical(ctx.Value, raw)
		if err != nil {
			return err
		}
		ctx.Scan.Pop()
		ctx.Scan.PushTyped(value, kong.FlagValueToken)
	}
	return m.Mapper.Decode(ctx, target)
}

var negativeNumber = regexp.MustCompile(`^-\d+$`)

// isValue reports whether the next token belongs to the value that is being decoded.
func (m *mapper) isValue(token kong.Token, raw string) bool {
	if m.isBool {
		return token.Type == kong.FlagValueToken || m.takesWord && token.Type == kong.UntypedToken && (isOn(raw) || isOff(raw))
	}
	return token.IsValue() || negativeNumber.MatchString(raw)
}
