// One chart for each resource. Its heading, its axis and its upper edge all show the total.
import { useEffect, useMemo, useRef, useState } from 'preact/hooks'
import type { UsageResult } from '../../live/usage.ts'
import {
  type ChartColumn,
  axisTop,
  columnOf,
  rangeOf,
  stacked,
  timesOf,
  totalOf,
} from '../../model/chart.ts'
import { eventsPath } from '../../model/moment.ts'
import { size } from '../../model/text.ts'
import { second } from '../../model/time.ts'
import type { Sample, UsageAmounts, UsageSeries } from '../../model/usage.ts'
import { Chart, type ChartData, type ChartOptions, BAND_COLOURS } from './chart.ts'

/** A task, slot or node. */
export interface UsageSubject {
  readonly name: string
  /** A slot has one series for each node that it has run on. */
  readonly series: readonly UsageSeries[]
}

interface Resource {
  readonly name: string
  readonly read: (sample: Sample) => number
  readonly format: (value: number) => string
  readonly limit?: keyof UsageAmounts
}

const cpus = (value: number): string =>
  `${Number(value.toFixed(value < 0.1 ? 3 : value < 10 ? 2 : 0))} ${value === 1 ? 'CPU' : 'CPUs'}`

const RESOURCES: readonly Resource[] = [
  { name: 'CPU', read: ([, cpus]) => cpus, format: cpus, limit: 'cpus' },
  {
    name: 'Memory',
    read: ([, , memory]) => memory,
    format: bytes => size(bytes, 1_024),
    limit: 'memoryBytes',
  },
  {
    name: 'Network',
    read: ([, , , received, sent]) => received + sent,
    format: bytes => `${size(bytes)}/s`,
  },
]

interface FiguresProps {
  readonly subjects: readonly UsageSubject[]
  readonly used: UsageResult
  /** The sum of the limits. A value is 0 if there is no limit. */
  readonly limit: UsageAmounts
  readonly limitName: string
}

export function UsageFigures(props: FiguresProps) {
  return (
    <div class="charts">
      {RESOURCES.map(resource => (
        <Figure key={resource.name} resource={resource} {...props} />
      ))}
    </div>
  )
}

function Figure({ resource, ...props }: FiguresProps & { readonly resource: Resource }) {
  const { name, format } = resource
  const limit = resource.limit ? props.limit[resource.limit] : 0
  const [pointed, setPointed] = useState<number>()
  const { columns, total, peak, data } = useMemo(
    () => drawingOf(props, resource, limit),
    [props.used, props.subjects.length, limit],
  )
  const at = pointed ?? data.times.length - 1
  const text = (value: number | null = null): string => (value === null ? '–' : format(value))
  const values = props.subjects.map(({ name }, band) => ({ name, value: columns[band]?.[at] }))
  const isStacked = data.bands.length > 1
  const [highest] = values.toSorted((a, b) => (b.value ?? 0) - (a.value ?? 0))
  return (
    <figure aria-label={`${name} over the last hour`}>
      <figcaption>
        <span>{name}</span> <b>{text(total[at])}</b> {limit > 0 && <span>of {format(limit)}</span>}{' '}
        <span class="at">
          {pointed === undefined ? `Peak ${text(peak)}` : second(1_000 * (data.times[at] ?? 0))}
        </span>
      </figcaption>
      <Drawing
        data={data}
        format={format}
        isBinary={resource.limit === 'memoryBytes'}
        limitName={props.limitName}
        pointed={setPointed}
        clicked={seconds => (location.hash = eventsPath(1_000 * seconds))}
      />
      {isStacked && (
        <ul class="legend">
          {values.map(({ name, value }, band) => (
            <li key={name} class={`band-${band}`}>
              <span title={name}>{name}</span> {text(value)}
            </li>
          ))}
        </ul>
      )}
      {!isStacked && values.length > 1 && highest && (
        <p class="soft">
          Highest: {highest.name} ({text(highest.value)})
        </p>
      )}
    </figure>
  )
}

interface FigureData {
  /** The values of each subject. */
  readonly columns: readonly ChartColumn[]
  readonly total: ChartColumn
  readonly peak: number | null
  readonly data: ChartData
}

function drawingOf(
  { subjects, used }: FiguresProps,
  { read }: Resource,
  limit: number,
): FigureData {
  const all = subjects.flatMap(({ series }) => series)
  const range = rangeOf(all, used.nowMs, used.stepMs)
  const columns = subjects.map(({ series }) =>
    totalOf(series.map(each => columnOf(each, read, range))),
  )
  const sums = stacked(columns)
  const total = sums.at(-1) ?? []
  const known = total.filter(value => value !== null)
  const peak = known.length === 0 ? null : Math.max(...known)
  const bands = sums.length > BAND_COLOURS ? [total] : sums
  const data = { times: timesOf(range), bands, limit, top: axisTop(peak ?? 0, limit) }
  return { columns, total, peak, data }
}

/** The drawing is hidden from screen readers, because the text next to it has the same values. */
function Drawing({ data, ...options }: ChartOptions & { readonly data: ChartData }) {
  const element = useRef<HTMLDivElement>(null)
  const chart = useRef<Chart | undefined>(undefined)
  useEffect(() => {
    if (element.current) chart.current = new Chart(element.current, data, options)
    return () => chart.current?.destroy()
  }, [data.bands.length])
  useEffect(() => chart.current?.set(data), [data])
  return <div ref={element} class="chart" aria-hidden="true" />
}
