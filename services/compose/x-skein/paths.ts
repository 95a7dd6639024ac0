// The top-level `x-skein.paths` section, which overrides how a deploy treats a relative path.
import { projectPathName } from '../../project/project-path.ts'
import type { ComposeContext } from '../context.ts'
import { PATH_EXTRA } from '../keys.ts'
import { projectDirectory, resolvePath } from '../reader/path.ts'
import type { ComposeReader } from '../reader/reader.ts'
import type { PathSettings } from '../stack.ts'

/** Reads the settings of the paths that services mount. Call this after the services are read. */
export function readPathSettings(
  section: ComposeReader | undefined,
  { options, hostPaths }: ComposeContext,
): ReadonlyMap<string, PathSettings> {
  const all = new Map<string, PathSettings>()
  for (const [key, value] of section?.entries() ?? [])
    value.attempt(undefined, () => {
      const name = projectPathName(projectDirectory(options), resolvePath(key, options, value))
      const settings = readSettings(value)
      // This is not an error, because the service may belong to an inactive profile.
      if (!hostPaths.some(path => path.name === name))
        value.warn(`ignored because no service mounts ${name} from the project directory`)
      else if (all.has(name)) value.reportError(`${name} is listed more than once`)
      else all.set(name, settings)
    })
  return all
}

function readSettings(value: ComposeReader): PathSettings {
  value.only(PATH_EXTRA)
  const kind = value.get('kind')?.choice({ data: 'data', files: 'files' } as const)
  const sync = value.get('sync')?.boolean() ?? false
  if (sync && kind === 'files')
    value.reportError('"sync" applies only to data; every deploy updates project files')
  return { ...(kind && { kind }), sync }
}
