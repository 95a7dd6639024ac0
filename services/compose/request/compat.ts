// Rules for relative paths that apply only to stacks that 0.3 deployed.
import type { MountInit, ServiceSpec } from '../../../proto/index.ts'
import { deployedFiles } from '../../project/carried-files.ts'
import type { CarriedFiles } from '../objects/carried-files.ts'

type DeployedSpec = ServiceSpec | null | undefined

/** 0.3 included `.git` in project files, and removing it would restart the tasks. */
export function hasDeployedGit(mount: MountInit, spec: DeployedSpec): boolean {
  const { target = '', configs = [] } = deployedFiles(spec, mount.target ?? '') ?? {}
  return configs.some(({ file }) => file?.name.slice(target.length).split('/').includes('.git'))
}

/** Such a path must not get a basic copy, which can replace data without asking the managers. */
export function wasDataBecauseOfGit(
  { source, target }: MountInit,
  spec: DeployedSpec,
  carried: CarriedFiles,
): boolean {
  const isMounted = spec?.task?.container?.mounts.some(mount => mount.target === target) ?? false
  return isMounted && !deployedFiles(spec, target ?? '') && !carried.fitsWithGit(source ?? '')
}
