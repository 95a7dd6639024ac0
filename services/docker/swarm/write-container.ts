import type { PreStartStep, ContainerSpec, Mount } from '../../../proto/index.ts'
import { visitFields } from '../../container/walk.ts'
import { MOUNT_TYPES } from '../../kinds/enum-names.ts'
import { type Json, omitEmpty, nanoseconds } from '../json.ts'
import { writePrivileges } from './privileges.ts'

/** Converts a container spec to the Docker API format. Registry credentials are never included. */
export function containerObject(container: ContainerSpec | null): Json {
  if (container === null) return { Image: '' }
  const { privileges, rest } = writePrivileges(container.securityOptions)
  const plain: Record<string, unknown> = {}
  visitFields(container, ({ kind, docker, own }, value) => {
    const name = docker ?? own
    if (name !== undefined) plain[name] = kind.json ? kind.json(value) : value
  })
  return {
    Image: container.image,
    ...plain,
    ...omitEmpty({
      Mounts: container.mounts.map(mountObject),
      Secrets: container.secrets.map(reference => ({
        File: fileObject(reference.file),
        SecretID: reference.secretId,
        SecretName: reference.secretName,
      })),
      Configs: container.configs.map(reference => ({
        File: fileObject(reference.file),
        ConfigID: reference.configId,
        ConfigName: reference.configName,
      })),
      Privileges: privileges,
      SecurityOpt: rest,
      Isolation: container.isolation || 'default',
      PreStart: container.preStart?.steps.map(stepObject),
      PullPolicy: container.pull?.policy,
    }),
  }
}

/** An update through Docker's API keeps the stored steps. */
function stepObject(step: PreStartStep): Json {
  return omitEmpty({
    Image: step.image?.name,
    ImageID: step.image?.version?.id,
    Command: step.command,
    User: step.user,
    Privileged: step.privileged,
    Dir: step.dir,
    Env: step.env,
    Timeout: nanoseconds(step.timeoutMs),
    Force: step.force,
    Entrypoint: step.overrides?.entrypoint,
    NoCommand: step.overrides?.noCommand,
    CapabilityAdd: step.overrides?.capAdd,
    Unprivileged: step.overrides?.unprivileged,
    ReadOnly: step.overrides?.readOnly,
  })
}

function fileObject(file: ContainerSpec['secrets'][number]['file']): Json {
  return {
    Name: file?.name ?? '',
    UID: file?.uid ?? '0',
    GID: file?.gid ?? '0',
    Mode: file?.mode ?? 0,
    ...omitEmpty({ OnChange: file?.onChange }),
  }
}

function mountObject(mount: Mount): Json {
  return {
    Type: MOUNT_TYPES[mount.type] ?? '',
    ...omitEmpty({ Source: mount.source }),
    Target: mount.target,
    ...omitEmpty({
      ReadOnly: mount.readOnly,
      Consistency: mount.consistency,
      BindOptions: omitEmpty({
        Propagation: mount.bindPropagation,
        NonRecursive: mount.bindNonRecursive,
        ReadOnlyNonRecursive: mount.bindReadOnlyNonRecursive,
        ReadOnlyForceRecursive: mount.bindReadOnlyForceRecursive,
        CreateMountpoint: mount.bindCreateSource,
        MustExist: mount.bindMustExist,
        Volume: mount.bindVolume,
      }),
      VolumeOptions: {
        ...omitEmpty({
          NoCopy: mount.volumeNoCopy,
          Labels: mount.volumeLabels,
          Subpath: mount.volumeSubpath,
          CreateSubpath: mount.volumeCreateSubpath,
          DriverConfig: omitEmpty({ Name: mount.volumeDriver, Options: mount.volumeOptions }),
          Locality: mount.volumeLocality === 1 ? 'preferred' : '',
          Exclusive: mount.volumeExclusive,
        }),
        ...(mount.volumeShared !== undefined && { Shared: mount.volumeShared }),
      },
      ImageOptions: omitEmpty({ Subpath: mount.imageSubpath }),
      TmpfsOptions: omitEmpty({
        SizeBytes: mount.tmpfsSizeBytes,
        Mode: mount.tmpfsMode,
        Bundle: mount.bundle,
        Options: mount.tmpfsOptions.map(option => option.split('=')),
        Entries: mount.entries.map(({ path, uid, gid, mode, linkTarget, isFile }) => ({
          Path: path,
          ...omitEmpty({ UID: uid, GID: gid, Mode: mode, LinkTarget: linkTarget, IsFile: isFile }),
        })),
      }),
    }),
  }
}
