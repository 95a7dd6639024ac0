import { computed } from '@preact/signals'
import { withVolumeTitles } from '../../services/data/volume-title.ts'
import { tables } from './store.ts'

const volumes = computed(() => [...tables.volume.value.values()])
const services = computed(() => [...tables.service.value.values()])

/** Calls the anonymous volumes in a name or a message after their tasks: `shop_db.1:/data`. */
export const titled = (text: string): string =>
  withVolumeTitles(text, volumes.value, services.value)
