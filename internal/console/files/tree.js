// Keys as a tree. A folder is a prefix that ends with ":" or "/".

import { list } from './api.js'
import { beginning, toText } from './bytes.js'

const pageSize = 50 // rows of one level
const previewLength = 120 // bytes

// foldersOf lists the folders that contain a key, the outermost first.
export const foldersOf = key => [...key.matchAll(/[:/]/g)].map(match => key.slice(0, match.index + 1))

// folderOf returns the folder directly below prefix that contains the key, or undefined if there is none.
const folderOf = (key, prefix) => foldersOf(key).find(folder => folder.length > prefix.length)

function summary({ value, ...row }) {
  return { ...row, bytes: value.length, preview: toText(beginning(value, previewLength)) }
}

// A page has the rows that begin at the key start. next is the start of the following page, if there is one.
const pageOf = (prefix, start, rows) => ({ prefix, start, rows: rows.slice(0, pageSize), next: rows[pageSize]?.key })

// loadList returns a page without folders.
export async function loadList(prefix, start) {
  return pageOf(prefix, start, (await list({ prefix, start }, pageSize + 1)).rows.map(summary))
}

// loadTree returns a page in which each folder of the set "open" has a page of its own.
export async function loadTree(prefix, start, open) {
  const page = pageOf(prefix, start, await listLevel(prefix, start))
  await Promise.all(page.rows.filter(row => row.isFolder && open.has(row.key)).map(async row => {
    row.page = await loadTree(row.key, '', open)
  }))
  return page
}

// listLevel returns the rows directly below prefix: more than pageSize rows, or all that there are.
// A listing accepts only one delimiter, but folders can end with ":" or "/". So listLevel itself
// groups the keys with the other delimiter into folders, and its next listing skips the remaining
// keys of such a folder.
async function listLevel(prefix, start) {
  const rows = new Map()
  let delimiter = prefix.endsWith('/') ? '/' : ':'
  for (;;) {
    const listed = await list({ prefix, start, delimiter }, pageSize + 1)
    for (const row of listed.rows) {
      const folder = folderOf(row.key, prefix)
      rows.set(folder ?? row.key, folder ? { key: folder, isFolder: true } : summary(row))
      start = folder ?? row.key
      delimiter = folder?.at(-1) ?? delimiter
    }
    if (!listed.cursor || rows.size > pageSize) return [...rows.values()]
  }
}

// applyChange puts an event of a watch into a page. It returns false if only a new listing can tell
// what the page has now.
export function applyChange(page, changed, isPut) {
  if (changed.key < page.start || (page.next && changed.key >= page.next)) return true
  const at = page.rows.findIndex(row => row.isFolder ? changed.key.startsWith(row.key) : changed.key === row.key)
  const row = page.rows[at]
  if (row?.page) return applyChange(row.page, changed, isPut)
  if (!row || !isPut) return false
  if (!row.isFolder && changed.revision > row.revision) page.rows[at] = summary(changed)
  return true
}
