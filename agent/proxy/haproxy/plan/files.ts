// Renders a plan as the files from which HAProxy starts.
import { memoized } from '../../../../runtime/collections.ts'
import { CERTIFICATE_LIST_FILE, CONFIG_FILE, type HaproxyMap, type HaproxyPlan } from '../types.ts'
import { fallbackOf } from './certificates.ts'
import { directoryOf } from './config.ts'
import { plannedName } from './pairs.ts'

const mapText = memoized(({ kind, entries }: HaproxyMap) =>
  [...entries].map(([key, value]) => (kind === 'acl' ? `${key}\n` : `${key} ${value}\n`)).join(''),
)

/** Returns the content of every file, by its name in the proxy's directory. */
export function filesOf(plan: HaproxyPlan): ReadonlyMap<string, string> {
  const dir = directoryOf(plan.config)
  const files = new Map(plan.staticFiles)
  for (const [file, { pem }] of plan.certificates) files.set(file, pem)
  // HAProxy serves the first certificate if no other matches.
  const ordered = new Map([...fallbackOf(plan.certificates), ...plan.certificates])
  // The name after the path limits a certificate to its host, whatever other names it contains.
  const list = [...ordered].map(([file, { name }]) => `${dir}/${file} ${name}\n`)
  files.set(CERTIFICATE_LIST_FILE, list.join(''))
  for (const [file, map] of plan.maps) files.set(file, mapText(map))
  return files.set(CONFIG_FILE, configWithServers(plan))
}

function configWithServers({ config, backends }: HaproxyPlan): string {
  return config.replaceAll(/^backend (\S+).*\n/gm, (heading, backend: string) => {
    const lines = [...(backends.get(plannedName(backend))?.servers ?? [])].map(
      ([name, { address, port, options, isReady }]) =>
        `  server ${name} ${address}:${port} ${options}${isReady ? '' : ' disabled'}\n`,
    )
    return heading + lines.join('')
  })
}
