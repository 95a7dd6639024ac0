import { messageOf } from '../../runtime/errors.ts'
import type { TemplatePosition, Command, Operand, Pipeline, Statement, Template } from './ast.ts'
import {
  TEMPLATE_OUTPUT_MAX,
  type TemplateBudget,
  lookupSteps,
  templateBudget,
  valueSteps,
} from './budget.ts'
import { lineOf, TemplateError } from './error.ts'
import { BUILTINS } from './functions.ts'
import { type TemplateFunction, entriesOf, format, isTrue, lookUp, typeName } from './value.ts'

const STEPS_MAX = 1_000_000
const CALLS_MAX = 100

export interface ExecuteOptions {
  /**
   * Additional functions besides the built-in ones. Their names must also have been passed to
   * parseTemplate().
   */
  readonly functions?: Readonly<Record<string, TemplateFunction>>
  /**
   * How to handle a missing key: print `<no value>` (the default), or fail as Swarm's task
   * templates do.
   */
  readonly missingKey?: 'no-value' | 'error'
  /** Several executions can share a budget. Default: a million steps. */
  readonly budget?: TemplateBudget
}

/**
 * Executes a parsed template on plain data. Objects and Maps are treated as Go maps, and functions
 * in the data as methods (`{{.Label "x"}}`).
 * @throws StatusError InvalidArgument in Go's format: `template: name:line:column: executing "name"
 * at <node>: …`
 */
export function execute(template: Template, data: unknown, options: ExecuteOptions = {}): string {
  return new Execution(template, options).run(data)
}

interface Variable {
  readonly name: string
  value: unknown
}
type Flow = 'next' | 'break' | 'continue'
type Control = Extract<Statement, { readonly kind: 'if' | 'with' | 'range' }>

class Execution {
  readonly #template: Template
  readonly #functions: Readonly<Record<string, TemplateFunction>>
  readonly #strict: boolean
  readonly #budget: TemplateBudget
  #out = ''
  #executing: string
  #calls = 0
  #variables: Variable[] = []

  constructor(template: Template, options: ExecuteOptions) {
    this.#template = template
    this.#executing = template.name
    this.#functions = { ...BUILTINS, ...options.functions }
    this.#strict = options.missingKey === 'error'
    this.#budget = options.budget ?? templateBudget(STEPS_MAX)
  }

  run(data: unknown): string {
    this.#variables = [{ name: '$', value: data }]
    this.#list(this.#template.body, data)
    return this.#out
  }

  #fail(node: TemplatePosition, problem: string, cause?: unknown): never {
    const { name, source } = this.#template
    const column = node.pos - (source.lastIndexOf('\n', node.pos - 1) + 1)
    const place = `${name}:${lineOf(source, node.pos)}:${column}`
    throw new TemplateError(
      place,
      `executing ${JSON.stringify(this.#executing)} at <${node.text}>: ${problem}`,
      cause,
    )
  }

  #spend(steps: number, node: TemplatePosition): void {
    this.#budget.spent += steps
    if (this.#budget.spent > this.#budget.limit)
      this.#fail(node, `execution exceeded the limit of ${this.#budget.limit} steps`)
  }

  #write(text: string, node: TemplatePosition): void {
    this.#spend(1 + valueSteps(text), node)
    this.#out += text
    if (this.#out.length > TEMPLATE_OUTPUT_MAX)
      this.#fail(node, `output exceeds the limit of ${TEMPLATE_OUTPUT_MAX} characters`)
  }

  #list(statements: readonly Statement[], dot: unknown): Flow {
    for (const statement of statements) {
      const flow = this.#statement(statement, dot)
      if (flow !== 'next') return flow
    }
    return 'next'
  }

  #statement(statement: Statement, dot: unknown): Flow {
    switch (statement.kind) {
      case 'text':
        this.#write(statement.text, { pos: 0, text: '' })
        return 'next'
      case 'action': {
        const { pipeline } = statement
        const value = this.#pipeline(pipeline, dot)
        if (pipeline.variables.length === 0) this.#print(value, pipeline)
        return 'next'
      }
      case 'break':
      case 'continue':
        return statement.kind
      case 'template':
        this.#call(statement, dot)
        return 'next'
      case 'if':
      case 'with':
      case 'range': {
        const mark = this.#variables.length
        const flow =
          statement.kind === 'range' ? this.#range(statement, dot) : this.#branch(statement, dot)
        this.#variables.length = mark
        return flow
      }
    }
  }

  #isTrue(value: unknown, node: TemplatePosition): boolean {
    if (typeof value === 'object') this.#spend(lookupSteps(value), node)
    return isTrue(value)
  }

  #branch(statement: Control, dot: unknown): Flow {
    const value = this.#pipeline(statement.pipeline, dot)
    if (!this.#isTrue(value, statement.pipeline)) return this.#list(statement.otherwise, dot)
    return this.#list(statement.body, statement.kind === 'with' ? value : dot)
  }

  #range(statement: Control, dot: unknown): Flow {
    const { pipeline } = statement
    const items = this.#items(this.#evaluate(pipeline, dot), pipeline)
    if (items.length === 0) return this.#list(statement.otherwise, dot)
    const mark = this.#variables.length
    for (const [key, item] of items) {
      const values = pipeline.variables.length === 1 ? [item] : [key, item]
      for (const [i, name] of pipeline.variables.entries()) this.#bind(name, values[i], pipeline)
      const flow = this.#list(statement.body, item)
      this.#variables.length = mark
      if (flow === 'break') break
    }
    return 'next'
  }

  #items(value: unknown, node: TemplatePosition): readonly (readonly [unknown, unknown])[] {
    if (value === null || value === undefined) return []
    this.#spend(valueSteps(value), node)
    if (Array.isArray(value)) return value.map((item: unknown, i) => [i, item] as const)
    if (typeof value === 'number' && Number.isInteger(value)) {
      this.#spend(Math.max(0, value), node)
      return Array.from({ length: Math.max(0, value) }, (_, i) => [i, i] as const)
    }
    return entriesOf(value) ?? this.#fail(node, `range can't iterate over ${format(value)}`)
  }

  #call(statement: Extract<Statement, { readonly kind: 'template' }>, dot: unknown): void {
    this.#spend(1, statement)
    const body = this.#template.definitions.get(statement.name)
    if (body === undefined) this.#fail(statement, `template "${statement.name}" not defined`)
    if (++this.#calls > CALLS_MAX)
      this.#fail(statement, `exceeded maximum template depth (${CALLS_MAX})`)
    const data = statement.pipeline === undefined ? null : this.#pipeline(statement.pipeline, dot)
    const [variables, executing] = [this.#variables, this.#executing]
    this.#variables = [{ name: '$', value: data }]
    this.#executing = statement.name
    this.#list(body, data)
    this.#variables = variables
    this.#executing = executing
    this.#calls--
  }

  #variable(name: string, node: TemplatePosition): Variable | undefined {
    this.#spend(lookupSteps(this.#variables), node)
    return this.#variables.findLast(variable => variable.name === name)
  }

  #bind(name: string, value: unknown, pipeline: Pipeline): void {
    const known = pipeline.assigns ? this.#variable(name, pipeline) : undefined
    if (known === undefined) this.#variables.push({ name, value })
    else known.value = value
  }

  #pipeline(pipeline: Pipeline, dot: unknown): unknown {
    const value = this.#evaluate(pipeline, dot)
    for (const name of pipeline.variables) this.#bind(name, value, pipeline)
    return value
  }

  #evaluate(pipeline: Pipeline, dot: unknown): unknown {
    this.#spend(1, pipeline)
    const [first, ...rest] = pipeline.commands
    if (first === undefined) return undefined
    let value = this.#command(first, dot, [])
    for (const command of rest) value = this.#command(command, dot, [value])
    return value
  }

  /**
   * Evaluates one command in a pipeline.
   * @param last the piped value, which becomes the last argument
   */
  #command(command: Command, dot: unknown, last: readonly unknown[]): unknown {
    const [first, ...rest] = command.operands
    this.#spend(command.operands.length, command)
    if (first === undefined) return undefined
    if (first.kind === 'function') return this.#function(command, first.name, rest, dot, last)
    if (first.kind === 'literal' || first.kind === 'dot' || first.kind === 'pipeline') {
      if (rest.length + last.length > 0)
        this.#fail(first, `can't give argument to non-function ${first.text}`)
      return this.#operand(first, dot)
    }
    if (first.kind === 'nil') return this.#fail(first, 'nil is not a command')
    const value = this.#operand(first, dot, true)
    if (typeof value === 'function')
      return this.#invoke(command, first.text, value as TemplateFunction, [
        ...rest.map(operand => this.#operand(operand, dot)),
        ...last,
      ])
    if (rest.length + last.length > 0)
      this.#fail(first, `${fieldName(first.text)} has arguments but cannot be invoked as function`)
    return value
  }

  #function(
    command: TemplatePosition,
    name: string,
    operands: readonly Operand[],
    dot: unknown,
    last: readonly unknown[],
  ): unknown {
    if (name === 'and' || name === 'or') {
      let value: unknown
      for (const operand of operands) {
        value = this.#operand(operand, dot)
        if (this.#isTrue(value, operand) === (name === 'or')) return value
      }
      return last.length > 0 ? last[0] : value
    }
    const callee = Object.hasOwn(this.#functions, name) ? this.#functions[name] : undefined
    if (callee === undefined) return this.#fail(command, `"${name}" is not a defined function`)
    const args = [...operands.map(operand => this.#operand(operand, dot)), ...last]
    if (args.length < callee.length)
      this.#fail(
        command,
        `wrong number of args for ${name}: want ${callee.length} got ${args.length}`,
      )
    return this.#invoke(command, name, callee, args)
  }

  #invoke(
    command: TemplatePosition,
    name: string,
    callee: TemplateFunction,
    args: readonly unknown[],
  ): unknown {
    for (const arg of args)
      this.#spend(
        name === 'index' && args.length === 2 ? lookupSteps(arg) : valueSteps(arg),
        command,
      )
    let result: unknown
    try {
      result = callee(...args)
    } catch (error) {
      return this.#fail(command, `error calling ${name}: ${messageOf(error)}`, error)
    }
    this.#spend(lookupSteps(result), command)
    return result
  }

  /**
   * Evaluates an operand.
   * @param raw if true, return a method without calling it, so that the command can pass arguments
   * to it
   */
  #operand(operand: Operand, dot: unknown, raw = false): unknown {
    switch (operand.kind) {
      case 'dot':
        return dot
      case 'nil':
        return null
      case 'literal':
        return operand.value
      case 'field':
        return this.#path(operand, dot, operand.path, raw)
      case 'variable': {
        const variable = this.#variable(operand.name, operand)
        if (variable === undefined) this.#fail(operand, `undefined variable: ${operand.name}`)
        return this.#path(operand, variable.value, operand.path, raw)
      }
      case 'chain':
        return this.#path(operand, this.#operand(operand.of, dot), operand.path, raw)
      case 'function':
        return this.#function(operand, operand.name, [], dot, [])
      case 'pipeline':
        return this.#pipeline(operand.pipeline, dot)
    }
  }

  #path(node: Operand, from: unknown, path: readonly string[], raw: boolean): unknown {
    let value = from
    for (const [i, key] of path.entries()) {
      value = this.#field(node, value, key)
      if (typeof value === 'function' && !(raw && i === path.length - 1))
        value = this.#invoke(node, key, value as TemplateFunction, [])
    }
    return value
  }

  #field(node: Operand, receiver: unknown, key: string): unknown {
    if (receiver === undefined) {
      if (this.#strict) this.#fail(node, `nil data; no entry for key ${JSON.stringify(key)}`)
      return undefined
    }
    if (receiver === null) this.#fail(node, `nil pointer evaluating interface {}.${key}`)
    if (entriesOf(receiver) === undefined)
      this.#fail(node, `can't evaluate field ${key} in type ${typeName(receiver)}`)
    this.#spend(lookupSteps(receiver), node)
    const { found, value } = lookUp(receiver, key)
    if (!found && this.#strict) this.#fail(node, `map has no entry for key ${JSON.stringify(key)}`)
    return value
  }

  #print(value: unknown, node: TemplatePosition): void {
    if (typeof value === 'function') this.#fail(node, `can't print ${node.text} of type func`)
    this.#write(value === undefined ? '<no value>' : format(value), node)
  }
}

/** The last field name in `.A.B`, which is the name that Go's error messages use. */
function fieldName(text: string): string {
  return text.slice(text.lastIndexOf('.') + 1)
}
