import type { EngineDescription } from '../../proto/index.ts'

/** Whether an engine has a plugin. The names `sshfs` and `sshfs:latest` are equivalent. */
export function hasPlugin(
  plugins: EngineDescription['plugins'],
  type: string,
  name: string,
): boolean {
  return plugins.some(plugin => plugin.type === type && bare(plugin.name) === bare(name))
}

const bare = (name: string): string => name.replace(/:latest$/, '')
