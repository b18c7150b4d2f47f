// Keys and values can contain any bytes. The console represents them as strings with one character
// for each byte. Such strings sort in the same order as keys do on the server.

const decoder = new TextDecoder('utf-8', { fatal: true, ignoreBOM: true })
const hex = byte => byte.charCodeAt(0).toString(16).padStart(2, '0')

export function fromText(text) {
  if (/^[\0-\x7f]*$/.test(text)) return text
  const codes = new TextEncoder().encode(text)
  const piece = 8192 // a function call takes only a limited number of arguments
  let bytes = ''
  for (let at = 0; at < codes.length; at += piece) {
    bytes += String.fromCharCode.apply(null, codes.subarray(at, at + piece))
  }
  return bytes
}

// toText returns null for bytes that a text field would hide or change: invalid UTF-8, and control
// characters other than tab and line feed.
export function toText(bytes) {
  if (/[\0-\x08\x0b-\x1f\x7f]/.test(bytes)) return null
  if (!/[\x80-\xff]/.test(bytes)) return bytes
  const codes = new Uint8Array(bytes.length)
  for (let i = 0; i < bytes.length; i++) codes[i] = bytes.charCodeAt(i)
  try {
    return decoder.decode(codes)
  } catch {
    return null
  }
}

// beginning returns about the first length bytes. It never cuts a UTF-8 character in two.
export const beginning = (bytes, length) =>
  bytes.slice(0, length) + bytes.slice(length, length + 3).match(/^[\x80-\xbf]*/)[0]

// fromJSON reads the field "key" or "value" of a reply, which may be in base64.
export function fromJSON(object, name) {
  return name in object ? fromText(object[name]) : atob(object[name + '_base64'] ?? '')
}

// printable quotes and escapes bytes that would be invisible or ambiguous on one line.
export function printable(bytes) {
  const text = toText(bytes)
  if (text !== null && !/\p{C}|^[\s"]|\s$/u.test(text)) return text
  return `"${bytes.replace(/[^ -~]|["\\]/g, byte => '\\x' + hex(byte))}"`
}

// abridged is like printable, but leaves out the middle of a long key, so that one key cannot fill
// a whole list.
export function abridged(bytes) {
  const characters = [...printable(bytes)]
  return (characters.length > 100 ? [...characters.slice(0, 60), '…', ...characters.slice(-30)] : characters).join('')
}

export const toURL = bytes => bytes.replace(/[^\w:/.-]/g, byte => '%' + hex(byte))
const fromURL = text => text.replace(/%([0-9a-f]{2})/gi, (_, digits) => fromHex(digits))

// toQuery leaves out empty values. URLSearchParams would change bytes that are not UTF-8.
export const toQuery = values =>
  Object.entries(values).filter(([, bytes]) => bytes).map(([name, bytes]) => `${name}=${toURL(bytes)}`).join('&')
export const fromQuery = query =>
  Object.fromEntries([...query.matchAll(/(\w+)=([^&]*)/g)].map(([, name, text]) => [name, fromURL(text)]))

export function toHex(bytes) {
  return Array.from(bytes, (byte, i) => hex(byte) + (i % 16 === 15 ? '\n' : ' ')).join('').trimEnd()
}

export function fromHex(text) {
  const digits = text.replace(/\s/g, '')
  if (digits.length % 2 || /[^0-9a-f]/i.test(digits)) {
    throw new Error('write each byte as two hexadecimal digits, such as 4f')
  }
  return digits.replace(/../g, pair => String.fromCharCode(parseInt(pair, 16)))
}

const maxIndent = 20 // levels; deeper nesting would make the text grow with the square of its length

// indentJSON changes white space only: JSON.stringify would round large numbers. It throws if the
// text is not JSON.
export function indentJSON(text) {
  JSON.parse(text)
  let depth = 0
  const newLine = change => '\n' + '  '.repeat(Math.min(depth += change, maxIndent))
  return text.replace(/"[^"\\]*(?:\\.[^"\\]*)*"|\{\}|\[\]|[{}[\],:]|\s+/g, token => {
    if (token === '{' || token === '[') return token + newLine(1)
    if (token === '}' || token === ']') return newLine(-1) + token
    if (token === ',') return token + newLine(0)
    return token === ':' ? ': ' : token.trim()
  })
}
