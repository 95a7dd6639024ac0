import { setAsideSuffix } from '../../services/data/set-aside.ts'
import type { ContainerInspectData, EngineAdapter } from '../executor/docker/adapter.ts'

export function isSetAsideContainer({ Id, Name }: ContainerInspectData): boolean {
  return Name.endsWith(setAsideSuffix(Id))
}

/** Keeps a stopped container from starting again, and frees its name. */
export async function setContainerAside(
  adapter: EngineAdapter,
  inspect: ContainerInspectData,
): Promise<void> {
  await adapter.setRestartPolicy(inspect.Id, 'no')
  if (!isSetAsideContainer(inspect))
    await adapter.rename(inspect.Id, `${inspect.Name.slice(1)}${setAsideSuffix(inspect.Id)}`)
}
