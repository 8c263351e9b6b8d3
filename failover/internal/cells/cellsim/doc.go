// Package cellsim tests package cells in a seeded simulation of databases, routers and hub leaders. It contains only tests.
//
//	make simulate-cells
//	go test ./failover/internal/cells/cellsim -run TestInvariants -first SEED -moves 1 -trace
package cellsim
