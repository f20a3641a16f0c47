// Wraps a node, and shows each input and all effects to the checkers before the driver executes them. It changes nothing. The effects are
// not encoded yet, so this is cheap.

import type {
  Diagnosis,
  Effect,
  Input,
  MemberCounts,
  MemberView,
  MonotonicMs,
  Node,
  Note,
  Outbox,
  Topic,
} from '../../../src/core/index.ts';

export type StepWatcher = (input: Input, effects: readonly Effect[]) => void;

export class ObservedNode implements Node {
  readonly #inner: Node;
  readonly #watch: StepWatcher;

  constructor(inner: Node, watch: StepWatcher) {
    this.#inner = inner;
    this.#watch = watch;
  }

  step(input: Input, now: MonotonicMs, outbox: Outbox, bootMs: number, wallMs: number): void {
    this.#inner.step(input, now, outbox, bootMs, wallMs);
    this.#watch(input, outbox.effects);
  }

  nextWakeupMs(): MonotonicMs {
    return this.#inner.nextWakeupMs();
  }

  abandon(message: string, now: MonotonicMs): void {
    this.#inner.abandon(message, now);
  }

  checkInvariants(): void {
    this.#inner.checkInvariants();
  }

  members(nowMs: MonotonicMs): MemberView[] {
    return this.#inner.members(nowMs);
  }

  member(name: string, nowMs: MonotonicMs): MemberView | null {
    return this.#inner.member(name, nowMs);
  }

  diagnosis(nowMs: MonotonicMs): Diagnosis {
    return this.#inner.diagnosis(nowMs);
  }

  notes(kind: Topic): readonly Note[] {
    return this.#inner.notes(kind);
  }

  get id() {
    return this.#inner.id;
  }

  get name() {
    return this.#inner.name;
  }

  get clusterName() {
    return this.#inner.clusterName;
  }

  get clusterId() {
    return this.#inner.clusterId;
  }

  get sessionNumber() {
    return this.#inner.sessionNumber;
  }

  get address() {
    return this.#inner.address;
  }

  get standing() {
    return this.#inner.standing;
  }

  get timings() {
    return this.#inner.timings;
  }

  get index() {
    return this.#inner.index;
  }

  counts(nowMs: MonotonicMs): MemberCounts {
    return this.#inner.counts(nowMs);
  }

  isQuorate(nowMs: MonotonicMs, bootMs: number): boolean {
    return this.#inner.isQuorate(nowMs, bootMs);
  }

  leaseRemainingMs(nowMs: MonotonicMs, bootMs: number): number {
    return this.#inner.leaseRemainingMs(nowMs, bootMs);
  }

  patience(nowMs: MonotonicMs, bootMs: number): ReturnType<Node['patience']> {
    return this.#inner.patience(nowMs, bootMs);
  }

  quorum(nowMs: MonotonicMs, bootMs: number): ReturnType<Node['quorum']> {
    return this.#inner.quorum(nowMs, bootMs);
  }

  leader(nowMs: MonotonicMs, bootMs: number): ReturnType<Node['leader']> {
    return this.#inner.leader(nowMs, bootMs);
  }

  locks(nowMs: MonotonicMs): ReturnType<Node['locks']> {
    return this.#inner.locks(nowMs);
  }

  held(nowMs: MonotonicMs, bootMs: number): ReturnType<Node['held']> {
    return this.#inner.held(nowMs, bootMs);
  }

  get record() {
    return this.#inner.record;
  }

  get fence() {
    return this.#inner.fence;
  }

  get mayLeave() {
    return this.#inner.mayLeave;
  }

  get refusals() {
    return this.#inner.refusals;
  }
}
