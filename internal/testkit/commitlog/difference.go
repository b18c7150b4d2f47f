package commitlog

import (
	"fmt"
	"reflect"
	"strings"

	"github.com/kvorum/kvorum/store"
)

// differ returns an error that names the first exported field or element in which a value of the
// store differs from that of the model. Nil and empty lists are equal.
func differ[T any](what string, got, want T) error {
	if reflect.DeepEqual(got, want) {
		return nil
	}
	return firstDifference(what, reflect.ValueOf(got), reflect.ValueOf(want))
}

func firstDifference(path string, got, want reflect.Value) (err error) {
	got, want = reflect.Indirect(got), reflect.Indirect(want)
	switch areValid := got.IsValid() && want.IsValid(); {
	case areValid && reflect.DeepEqual(got.Interface(), want.Interface()):
	case areValid && got.Kind() == reflect.Struct:
		for i := 0; i < got.NumField() && err == nil; i++ {
			if field := got.Type().Field(i); field.IsExported() {
				err = firstDifference(path+"."+field.Name, got.Field(i), want.Field(i))
			}
		}
	case areValid && isList(got) && got.Type().Elem().Kind() != reflect.Uint8:
		for i := 0; i < max(got.Len(), want.Len()) && err == nil; i++ {
			err = firstDifference(fmt.Sprintf("%s[%d]", path, i), element(got, i), element(want, i))
		}
	case describe(got) != describe(want):
		err = fmt.Errorf("%s is %.200s, the model has %.200s", path, describe(got), describe(want))
	}
	return err
}

func isList(v reflect.Value) bool { return v.Kind() == reflect.Slice || v.Kind() == reflect.Array }

func element(list reflect.Value, i int) reflect.Value {
	if i >= list.Len() {
		return reflect.Value{}
	}
	return list.Index(i)
}

// describe prints keys and values as text, and leaves out fields that are zero.
func describe(v reflect.Value) string {
	switch v = reflect.Indirect(v); {
	case !v.IsValid():
		return "nothing"
	case v.Kind() == reflect.Struct:
		var fields []string
		for field, value := range v.Fields() {
			if field.IsExported() && !value.IsZero() {
				fields = append(fields, field.Name+": "+describe(value))
			}
		}
		return "{" + strings.Join(fields, ", ") + "}"
	}
	switch value := v.Interface().(type) {
	case string, []byte, [][]byte:
		return fmt.Sprintf("%q", value)
	case store.TransactionID:
		return fmt.Sprintf("%x", value)
	}
	return fmt.Sprintf("%+v", v)
}
