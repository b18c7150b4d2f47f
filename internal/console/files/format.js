// Numbers, times and commands as people read and type them.

export const number = n => Math.round(n).toLocaleString('en')
export const counted = (n, noun) => `${number(n)} ${noun}${n === 1 ? '' : 's'}`
export const sentence = text => text.charAt(0).toUpperCase() + text.slice(1) + (text.endsWith('.') ? '' : '.')

export function size(bytes) {
  const units = ['B', 'KiB', 'MiB', 'GiB', 'TiB']
  const power = Math.min(Math.floor(Math.log2(Math.max(bytes, 1)) / 10), units.length - 1)
  return `${(bytes / 1024 ** power).toFixed(power ? 1 : 0)} ${units[power]}`
}

export function latency(microseconds) {
  const [unit, divisor] = microseconds < 1e6 ? ['ms', 1e3] : ['s', 1e6]
  return `${Number((microseconds / divisor).toPrecision(2))} ${unit}`
}

const secondsOf = { d: 86400, h: 3600, min: 60, m: 60, s: 1, ms: 0.001 }

// duration formats a time in a single unit, rounded down.
export function duration(seconds) {
  const unit = ['d', 'h', 'min'].find(unit => seconds >= 2 * secondsOf[unit]) ?? 's'
  return `${Math.max(0, Math.floor(seconds / secondsOf[unit]))} ${unit}`
}

// parseDuration returns milliseconds. The text is a sum of parts, such as 7d, 1d12h or 5 min.
export function parseDuration(text) {
  const part = /(\d+(?:\.\d+)?) ?(d|h|min|ms|m|s)/g
  const sum = [...text.matchAll(part)].reduce((sum, [, amount, unit]) => sum + amount * (secondsOf[unit] * 1000), 0)
  if (sum === 0 || text.replace(part, '').trim() !== '') {
    throw new Error(`"${text}" is not a time: write it as 30s, 5m, 12h or 7d`)
  }
  return Math.ceil(sum)
}

export function shellWord(word) {
  return /^[\w.,:/=-]+$/.test(word) ? word : `'${word.replaceAll("'", "'\\''")}'`
}
