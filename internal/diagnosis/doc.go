// Package diagnosis says what is wrong with a cluster, and what to do about it. It only computes,
// from the status and the plan of the cluster. `kvorum cluster status` and the console show its
// findings.
package diagnosis
