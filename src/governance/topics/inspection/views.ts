/**
 * The queries about probe messages and the health of brokers that a node's listeners can send to the governance worker.
 * `contract/inspection.ts` describes the fields.
 */
import type { InspectionAnswer } from '../../../contract/inspection.ts';

export type Light = ProbeRow['light'];

export type ProbeRow = GroupHealth['probes'][number];

export type Rate = GroupHealth['written'];

export type GroupHealth = InspectionView['groups'][number];

export type ClusterHealth = InspectionView['clusters'][number];

export type InspectionQuery = { readonly cluster?: string | undefined; readonly limit: number };

export type InspectionView = Readonly<InspectionAnswer>;

export type InspectionViews = { inspection(query: InspectionQuery): Promise<InspectionView> };
