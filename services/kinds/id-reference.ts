// Distinguishes a reference to an ID from a name that happens to be the start of an ID.

/** Length of a shortened ID in listings. No name matches this much of a random ID by chance. */
export const SHORT_ID_LENGTH = 12

/** Whether the reference could be a full or short ID. Like names, it is case-insensitive. */
export function hasIdForm(reference: string): boolean {
  return reference.length >= SHORT_ID_LENGTH && /^[0-9a-z]+$/i.test(reference)
}

/** Whether the reference is the random ID `id`, or a prefix at least as long as its short form. */
export function identifies(reference: string, id: string): boolean {
  return (
    hasIdForm(reference) &&
    id.startsWith(reference.toLowerCase()) &&
    /^(?:[0-9a-z]{25}|[0-9a-f]{64})$/.test(id)
  )
}

/** Whether the reference matches the ID only by a prefix that could also be an ordinary name. */
export function isChancePrefix(reference: string, id: string): boolean {
  return reference.length < SHORT_ID_LENGTH && id !== reference && id.startsWith(reference)
}
