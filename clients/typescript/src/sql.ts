// Inserting in the application's transaction, with its database driver.
import type { JobDocument } from "./document.js";
import { CoppiceError, UnavailableError } from "./errors.js";
import type { Transport } from "./http.js";
import { encode } from "./json.js";
import type { Inserted, Session } from "./responses.js";
import { now } from "./time.js";

/** The connection of a transaction: a Client or PoolClient of node-postgres, or an adapter for another driver. */
export interface Connection {
  query(text: string, values: string[]): PromiseLike<{ rows: readonly unknown[] }>;
  /** Excludes a Pool, whose queries run outside the transaction. */
  totalCount?: never;
}

export interface InsertTxOptions {
  /** By default, the server's. */
  schema?: string;
  /** Insert even if the server encrypts args, which the database cannot do. With `schema`, the server is not contacted. */
  allowPlaintext?: boolean;
  /** Required in a cluster. It is ignored for a single server, if that is contacted. */
  tenant?: string | number | bigint;
}

/** What an insert in a transaction did. */
export type InsertedTx = Pick<Inserted, "id" | "duplicate" | "replaced">;

const refreshAfter = 60;

/** Calls insert_tree. It asks the server for its schema and whether it encrypts, which the database does not record. */
export class SQLInserter {
  #session: Session | undefined;
  #readAt = -Infinity;
  #reading: Promise<Session> | undefined;

  constructor(
    readonly transport: Transport,
    readonly retryFor: number,
  ) {}

  async insert(connection: Connection, job: JobDocument, { schema, allowPlaintext, tenant }: InsertTxOptions): Promise<InsertedTx> {
    if (typeof connection?.query !== "function")
      throw new TypeError("insertTx takes the node-postgres client of a transaction, and a job");
    if (connection.totalCount !== undefined) {
      throw new TypeError("a Pool would insert outside your transaction; pass the client from pool.connect() on which you ran BEGIN");
    }
    const document = encode(job);
    if (schema === undefined || !allowPlaintext) {
      const session = await this.#settings();
      if (session.encrypts && !allowPlaintext) {
        throw new CoppiceError("the server encrypts args, but insertTx would store plaintext; use insert, or pass allowPlaintext: true");
      }
      if (!session.cluster) tenant = undefined;
      else if (tenant == null) throw new CoppiceError("an insert into a cluster needs a tenant");
      schema ??= session.schema;
    }
    if (!schema || schema.includes("\0")) throw new TypeError(`${JSON.stringify(schema)} is not the name of a schema`);
    if (tenant != null) schema += "_cluster";
    // One statement, so that no other insert changes the setting. It returns text, whatever the driver does with bigint.
    const { rows } = await connection.query(
      `WITH job AS MATERIALIZED (SELECT "${schema.replaceAll('"', '""')}".insert_tree(${tenant == null ? "" : "$2, "}$1::text) AS id)
       SELECT id::text, current_setting('coppice.insert_outcome') AS outcome FROM job`,
      tenant == null ? [document] : [document, String(tenant)],
    );
    const { id, outcome } = rows[0] as { id: string; outcome: string };
    return { id: Number(id), duplicate: outcome !== "inserted", replaced: outcome === "replaced" };
  }

  #settings(): Session | Promise<Session> {
    if (this.#session && now() - this.#readAt < refreshAfter) return this.#session;
    return (this.#reading ??= this.#read().finally(() => (this.#reading = undefined)));
  }

  /** The caller's transaction is open, so this must be brief. During an outage, the last response stays valid. */
  async #read(): Promise<Session> {
    const known = this.#session;
    const limits = known ? { timeout: 2, retryFor: 0 } : { timeout: 10, retryFor: Math.min(this.retryFor, 5) };
    this.#session = await this.transport.request<Session>("GET", "/session", limits).catch((error: unknown) => {
      if (!(error instanceof UnavailableError)) throw error;
      if (known) return known;
      throw new UnavailableError(`${error.message}; with schema and allowPlaintext: true, insertTx needs no server`);
    });
    this.#readAt = now();
    return this.#session;
  }
}
