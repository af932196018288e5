import assert from 'node:assert/strict';
import { test } from 'node:test';
import {
  pagerdutyRefusal,
  slackRefusal,
  standardRefusal,
} from '../../../../src/governance/worker/notifications/service-refusals.ts';

test('in the standard format, only a numeric errcode other than 0 refuses a call that has status 200', () => {
  for (const body of ['', 'no', 'null', '{"errcode":0}', '{"errcode":"1"}', '{"code":1}'])
    assert.equal(standardRefusal({ status: 200, body }), null);
  assert.match(standardRefusal({ status: 200, body: '{"errcode":300001}' })?.reason ?? '', /^errcode 300001/);
});

test("in Slack's format, status 200 is a delivery unless the body states a refusal or is a web page", () => {
  for (const body of ['ok', 'OK', '', '{"success":true}', '{"ok":true}', '{"id":"17"}'])
    assert.equal(slackRefusal({ status: 200, body }), null, body);
  for (const body of ['{"success":false}', '{"ok":false}', '{"errcode":1}', '\n<!doctype html>'])
    assert.equal(slackRefusal({ status: 200, body })?.isOfContent, false, body);
  for (const body of ['invalid_blocks', '{"success":false,"error":"error-message-size-exceeded"}'])
    assert.equal(slackRefusal({ status: 400, body })?.isOfContent, true, body);
});

test('an event is kept if PagerDuty objects to its integration key', () => {
  const errors = ["Length of 'routing_key' is incorrect (should be 32 characters)"];
  const body = JSON.stringify({ status: 'invalid event', errors });
  assert.equal(pagerdutyRefusal({ status: 400, body })?.isOfContent, false);
});
