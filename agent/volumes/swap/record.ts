// A swap records its phase in the name of an empty file next to a volume's data. Changing the phase
// is therefore atomic, and needs no free space.
import { dirname } from 'node:path'
import type { LocalEngineVolume } from '../engine-volumes.ts'
import { besideData, hasMarker, runShell, setMarker, type VolumeFileDeps } from './files.ts'

/**
 * - `clearing`: the target's data may have left it in part, and no staged data has entered it.
 * - `filling`: the old data is safe, and staged data may have entered the target.
 * - `exchanged`: the target has all of the staged data.
 */
const PHASES = ['clearing', 'filling', 'exchanged'] as const
export type SwapPhase = (typeof PHASES)[number]

/** Returns undefined if the swap has not begun, or has been undone. */
export async function readPhase(
  deps: VolumeFileDeps,
  record: LocalEngineVolume,
): Promise<SwapPhase | undefined> {
  for (const phase of PHASES) if (await hasMarker(deps, record, phase)) return phase
  return undefined
}

export async function writePhase(
  deps: VolumeFileDeps,
  record: LocalEngineVolume,
  phase: SwapPhase | undefined,
): Promise<void> {
  const current = await readPhase(deps, record)
  if (current === phase) return
  if (current && phase) {
    const files = [besideData(record, current), besideData(record, phase), dirname(record.path)]
    await runShell(deps, 'mv -T "$1" "$2" && sync "$3"', ...files)
  } else if (phase) await setMarker(deps, record, phase, true)
  else if (current) await setMarker(deps, record, current, false)
}
