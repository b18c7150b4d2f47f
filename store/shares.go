package store

import (
	"cmp"
	"hash/crc32"
	"slices"
)

// Account identifies the token that has sent a write. The memory for stored results is shared
// fairly between accounts. All writes without a token have the account 0.
type Account uint32

// AccountOf returns the account of the token with the given name. The name "" gives 0.
func AccountOf(tokenName string) Account { return Account(crc32.ChecksumIEEE([]byte(tokenName))) }

// shares counts the bytes that each account uses of one budget. Snapshots do not contain the
// counts, as they follow from the rows.
type shares struct {
	total    uint64
	accounts []share // ascending by account; no share has 0 bytes
}

type share struct {
	account Account
	bytes   uint64
}

// shareThreshold limits the share of an account to this multiple of the bytes that are still free.
const shareThreshold = 2

// fits reports whether an account may use more bytes of a budget. The limit of an account is
// proportional to the free part of the budget. So one account can use two thirds of the budget, n
// accounts can use 2/(2n+1) each, and an account that uses little always finds space. The method
// comes from the shared buffers of network switches (Choudhury and Hahne, Dynamic Queue Length
// Thresholds, 1998).
func (s *shares) fits(account Account, more, budget uint64) bool {
	if s.total+more > budget {
		return false
	}
	used := uint64(0)
	if i, found := s.find(account); found {
		used = s.accounts[i].bytes
	}
	return (used+more)/shareThreshold <= budget-s.total-more
}

func (s *shares) find(account Account) (int, bool) {
	return slices.BinarySearchFunc(s.accounts, account, func(o share, a Account) int {
		return cmp.Compare(o.account, a)
	})
}

func (s *shares) add(account Account, bytes uint64) {
	i, found := s.find(account)
	if !found {
		s.accounts = slices.Insert(s.accounts, i, share{account: account})
	}
	s.accounts[i].bytes += bytes
	s.total += bytes
}

// subtract undoes add.
func (s *shares) subtract(account Account, bytes uint64) {
	i, _ := s.find(account)
	if s.accounts[i].bytes -= bytes; s.accounts[i].bytes == 0 {
		s.accounts = slices.Delete(s.accounts, i, i+1)
	}
	s.total -= bytes
}

func (s *shares) clone() shares { return shares{s.total, slices.Clone(s.accounts)} }
