package lock_test

import (
	"testing"

	"github.com/kvorum/kvorum/client/internal/exampletest"
)

func TestMain(m *testing.M) { exampletest.Main(m) }
