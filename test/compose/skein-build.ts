// Converts the arguments that Skein passes to `docker buildx build` into settings named after
// Compose's keys.
import type { ComposeBuild } from '../../services/compose/stack.ts'
import { parseBytes } from '../../services/resource/parse.ts'
import { setOf, type Settings } from './model.ts'

export function buildOf({ context, dockerfile: inline, flags }: ComposeBuild): Settings {
  const all = (flag: string): readonly string[] => flags.filter((_, i) => flags[i - 1] === flag)
  const implied = context.startsWith('/') ? `${context}/Dockerfile` : 'Dockerfile'
  const secrets = all('--secret').map(secret => {
    const fields = pairsOf(secret.split(','))
    const environment = fields.get('env')?.replace(/^SKEIN_SECRET_/, '')
    return [fields.get('id'), { file: fields.get('src'), environment }] as const
  })
  return {
    context,
    dockerfile: all('--file')[0] ?? (inline === undefined ? implied : undefined),
    dockerfile_inline: inline,
    target: all('--target')[0],
    args: pairsOf(all('--build-arg')),
    labels: pairsOf(all('--label')),
    secrets: new Map(secrets),
    ssh: setOf(all('--ssh')),
    cache_from: all('--cache-from'),
    cache_to: all('--cache-to'),
    platforms: all('--platform'),
    tags: all('--tag'),
    entitlements: all('--allow'),
    network: all('--network')[0],
    shm_size: all('--shm-size').map(parseBytes)[0],
    extra_hosts: hostsOf(all('--add-host')),
    additional_contexts: pairsOf(all('--build-context')),
    no_cache: flags.includes('--no-cache'),
    no_cache_filter: all('--no-cache-filter').flatMap(stages => stages.split(',')),
    pull: flags.includes('--pull'),
  }
}

/** Parses a list of `KEY=value` entries. */
export function pairsOf(entries: readonly string[]): ReadonlyMap<string, string> {
  return new Map(
    entries.map(entry => {
      const [key = '', ...value] = entry.split('=')
      return [key, value.join('=')]
    }),
  )
}

/** Converts host entries such as `db:[::1]` to `db=::1`. */
export function hostsOf(entries: readonly string[]): readonly string[] {
  const hosts = entries.map(entry => entry.replace(/[:=]/, '=').replace(/\[(.*)\]$/, '$1'))
  return [...new Set(hosts)].toSorted()
}
