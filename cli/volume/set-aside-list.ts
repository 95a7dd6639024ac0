// The columns of `volume ls --set-aside`.
import { humanSize } from '../../services/format/size.ts'
import { setAsideFrom, setAsideOf } from '../../services/data/set-aside.ts'
import { ago } from '../output/ago.ts'
import type { ListField } from '../output/list.ts'
import { timeReport } from '../output/report.ts'
import type { VolumeRow } from './rows.ts'

export function setAsideFields(nowMs: number): readonly ListField<VolumeRow>[] {
  return [
    { name: 'Name', header: 'VOLUME NAME', value: ({ name }) => name },
    { name: 'From', value: ({ volume }) => setAsideFrom(volume) ?? '' },
    { name: 'Nodes', header: 'NODE', value: row => [...row.nodes, ...row.unusedNodes].join(', ') },
    {
      name: 'Size',
      value: ({ volume }) => {
        const { bytes } = setAsideOf(volume)
        return bytes === undefined ? '-' : humanSize(bytes)
      },
    },
    { name: 'Age', header: 'SET ASIDE', value: row => ago(setAsideOf(row.volume).atMs, nowMs) },
    {
      name: 'SetAsideAt',
      hidden: true,
      value: ({ volume }) => timeReport(setAsideOf(volume).atMs) ?? '',
    },
    {
      name: 'Reason',
      value: ({ volume }) => {
        const { reason, path } = setAsideOf(volume)
        return path ? `${reason}; the files are in ${path}` : reason
      },
    },
  ]
}
