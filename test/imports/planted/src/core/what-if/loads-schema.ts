// caught by: core-imports-only-types-of-contract
import { schema } from '../../contract/schema.ts';
export const planted = schema;
