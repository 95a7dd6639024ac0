// Goal: a failover never brings back data that a restore has replaced.
import t from 'tap'
import { nextBackupMs } from '../../../../manager/data/volumes/backup/schedule.ts'
import { predatesData, withRestoredData } from '../../../../manager/data/volumes/identity.ts'
import { make } from '../../../../proto/codec.ts'
import { v1 } from '../../../../proto/index.ts'

const [CAPTURED, NOW, EVERY] = [900_000, 910_000, 60_000]

function afterRestoring(snapshot: string) {
  const volume = make(v1.Volume, {
    id: 'data',
    failover: {},
    backup: { snapshot: 'newest', capturedAtMs: CAPTURED, askedAtMs: CAPTURED, everyMs: EVERY },
    move: { restore: { snapshot, dataId: 'data' } },
  })
  const after = withRestoredData(volume, NOW)
  return {
    usable: [CAPTURED, NOW + 1].filter(atMs => !predatesData(after, atMs, NOW + 2)),
    nextMs: after.backup && nextBackupMs(after.backup),
  }
}

t.strictSame(afterRestoring('older'), { usable: [NOW + 1], nextMs: NOW })
t.strictSame(afterRestoring('newest'), { usable: [CAPTURED, NOW + 1], nextMs: CAPTURED + EVERY })
