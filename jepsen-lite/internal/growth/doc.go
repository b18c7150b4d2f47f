// Package growth measures how clients are affected when a cluster grows, shrinks, heals or
// restarts. Each measurement starts a fresh cluster of real processes, changes it while clients
// write and read as fast as they can, and checks the history of all operations.
package growth
