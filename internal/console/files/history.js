// The samples of each server in the last minutes: see internal/history.

const maxAge = 300_000 // ms
export const sampleInterval = 2000 // ms

// servers has the samples of each node by its name, and those of this router under "". A sample's
// field "at" is a time of Date.now().
export const servers = new Map()
export let historyEnd = 0

// noteHistory adds the received samples. It also keeps the earlier samples, up to maxAge, because
// they show what a node did before it stopped or restarted.
export function noteHistory(received = {}, now = Date.now()) {
  historyEnd = now
  for (const [name, samples] of Object.entries(received)) {
    const fresh = samples.map(sample => ({ ...sample, at: now - sample.age_ms }))
    const older = servers.get(name)?.filter(sample => sample.at < (fresh[0]?.at ?? now) - sampleInterval)
    servers.set(name, [...older ?? [], ...fresh])
  }
  for (const [name, samples] of servers) {
    const recent = samples.filter(sample => now - sample.at <= maxAge)
    if (recent.length > 0) servers.set(name, recent)
    else servers.delete(name)
  }
}
