/**
 * Returns the delay that a Retry-After header asks for, in seconds or as a date.
 * @returns undefined if the header is missing or invalid
 */
export function retryAfterMs(header: string | null | undefined, nowMs: number): number | undefined {
  const value = header ?? ''
  const delayMs = /^\d+(?:\.\d+)?$/.test(value) ? Number(value) * 1_000 : Date.parse(value) - nowMs
  return Number.isNaN(delayMs) ? undefined : Math.max(0, delayMs)
}
