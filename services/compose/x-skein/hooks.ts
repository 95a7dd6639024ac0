import type { RolloutHook, RolloutHookInit } from '../../../proto/index.ts'
import { formatDuration, formatNanoCpus, parseNanoCpus } from '../../resource/parse.ts'
import { keys } from '../key-support.ts'
import type { ComposeReader } from '../reader/reader.ts'
import { readCommand } from '../service/container.ts'
import type { ComposeExtension } from './extension.ts'

const KEYS = keys('command timeout cpus memory force')

/** A command that has to succeed before a new revision replaces tasks. */
export const before = hook('before')

/** A command that runs after a new revision has replaced all tasks. */
export const after = hook('after')

function hook(kind: 'before' | 'after'): ComposeExtension {
  return {
    keys: { [kind]: KEYS },
    read: (value, spec) => ({ ...spec, rollout: { ...spec.rollout, [kind]: readHook(value) } }),
    write: ({ rollout }) => rollout?.[kind] && written(rollout[kind]),
  }
}

/**
 * Reads a hook, which is either a command or a mapping with a command, a timeout and resource
 * limits.
 */
function readHook(value: ComposeReader): RolloutHookInit {
  if (!value.isMap) return { command: readCommand(value) }
  value.only(KEYS)
  const [cpus, memory] = [value.get('cpus'), value.get('memory')]
  const limits = {
    nanoCpus: cpus?.parsed(parseNanoCpus) ?? 0,
    memoryBytes: memory?.bytes() ?? 0,
  }
  return {
    command: readCommand(value.get('command')),
    timeoutMs: value.get('timeout')?.durationMs() ?? 0,
    ...(value.get('force')?.boolean() && { force: true }),
    ...((cpus ?? memory) && { limits }),
  }
}

function written({ command, timeoutMs, limits, force }: RolloutHook): object {
  return {
    command,
    force,
    timeout: timeoutMs ? formatDuration(timeoutMs) : undefined,
    cpus: limits?.nanoCpus ? formatNanoCpus(limits.nanoCpus) : undefined,
    memory: limits?.nanoCpus ? limits.memoryBytes || undefined : limits?.memoryBytes,
  }
}
