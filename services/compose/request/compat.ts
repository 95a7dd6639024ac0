// Rules for relative paths that apply only to stacks that 0.3 deployed, and to clusters whose
// upgrade from 0.3 is not finished.
import type { MountInit, PathLocation, ProjectPath, ServiceSpec } from '../../../proto/index.ts'
import { deployedFiles } from '../../model/carried-files.ts'
import { locationOf } from '../../model/project-path.ts'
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

/** Until the upgrade is finished, small files are project files even if they were data before. */
export function filesBeforeUpgrade(
  paths: readonly ProjectPath[],
  inline: { isBasic(name: string): boolean } | undefined,
): readonly ProjectPath[] {
  return paths.filter(({ name }) => inline?.isBasic(name))
}

/** Returns why a path is not accepted as project files until the upgrade is finished. */
export function dataReasonBeforeUpgrade(
  { name, leavesData }: ProjectPath,
  locations: readonly PathLocation[],
): string {
  return !leavesData && locationOf(name, locations)?.location.volume === ''
    ? 'it is mounted from a node; to make it project files, set "kind: files" in x-skein.paths after the cluster upgrade is finished'
    : 'the cluster upgrade is not finished; run: skein upgrade --finish'
}
