// Package kv has the types and interfaces that the layers of a node share. A front end calls a
// Service. The router implements it by calling a Replica, which is in this process or on another
// node. Nothing here depends on HTTP.
package kv
