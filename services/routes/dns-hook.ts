import { OBJECT_NAME_MAX } from '../kinds/names.ts'

const SUFFIX = '-run'

/** Returns the name of the job that the leader derives from the DNS hook in order to run it. */
export function dnsHookRunName(hook: string): string {
  return hook.slice(0, OBJECT_NAME_MAX - SUFFIX.length).replace(/[-_]+$/, '') + SUFFIX
}
