module github.com/kvorum/kvorum/client

go 1.24
