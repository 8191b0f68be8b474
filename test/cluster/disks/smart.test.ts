/** The reports are written by hand in the JSON format of smartmontools 7. No real failing disk made them. */
import test from 'ava';
import { parseSmart } from '../../../agent/cluster/disks/smart.ts';

const passed = { model_name: 'Disk', serial_number: 'S1', smart_status: { passed: true } };
const nvme = (log, isPassed = true) => ({
  smart_status: { passed: isPassed },
  nvme_smart_health_information_log: { critical_warning: 0, percentage_used: 3, media_errors: 0, ...log },
});
const ata = (name, value, raw, id = 1) => ({
  ata_smart_attributes: { table: [{ id, name, value, raw: { value: 2 ** 40, string: raw } }] },
});
const standardWear = (value) => ({
  ata_device_statistics: {
    pages: [
      { number: 1, table: [{ offset: 8, value: 99 }] },
      { number: 7, table: [{ offset: 8, value }] },
    ],
  },
});
const parse = (report) => parseSmart('/dev/sda', JSON.stringify({ ...passed, ...report }));

test('wear and errors are problems, from their limit on', (t) => {
  for (const [report, problem] of [
    [{ smart_status: { passed: false } }, 'it expects to fail'],
    [nvme({ percentage_used: 89 }), undefined],
    [nvme({ percentage_used: 90 }), 'endurance used: 90%'],
    [nvme({ media_errors: 2, critical_warning: 6 }, false), 'it expects to fail, uncorrectable errors: 2'],
    [nvme({ critical_warning: 2 }, false), undefined],
    [ata('Current_Pending_Sector', 100, '8'), 'uncorrectable errors: 8'],
    [ata('Reallocated_Sector_Ct', 100, '9 (2000 0)'), undefined],
    [ata('Reallocated_Sector_Ct', 100, '10'), 'remapped sectors: 10'],
    [ata('Raw_Read_Error_Rate', 83, '199781349'), undefined],
    [ata('Wear_Leveling_Count', 7, '2800'), 'endurance used: 93%'],
    [ata('Media_Wearout_Indicator', 0, '0'), undefined],
    [ata('Media_Wearout_Indicator', 2, '0', 233), 'endurance used: 98%'],
    [ata('Media_Wearout_Indicator', 2, '0x021800500218', 230), undefined],
    [ata('Percent_Lifetime_Remain', 5, '95', 202), 'endurance used: 95%'],
    [ata('Percent_Lifetime_Remain', 0, '100', 202), 'endurance used: 100%'],
    [ata('SSD_Life_Left', 4, '4', 231), 'endurance used: 96%'],
    [ata('SSD_Life_Left', 0, '0', 231), 'endurance used: 100%'],
    [ata('SSD_Life_Left', 0, '100', 231), undefined],
    [ata('SSD_Life_Left', 3, '97', 231), undefined],
    [ata('SSD_Life_Left', 100, '1', 231), undefined],
    [{ ...ata('SSD_Life_Left', 100, '4', 231), model_family: 'Phison Driven SSDs' }, 'endurance used: 96%'],
    [ata('Media_Wearout_Indicator', 95, '0x5f1800505f18', 230), 'endurance used: 95%'],
    [ata('Media_Wearout_Indicator', 100, '0x021800500218', 230), undefined],
    [ata('Remaining_Lifetime_Perc', 100, '3', 169), 'endurance used: 97%'],
    [ata('Remaining_Lifetime_Perc', 100, '0', 169), undefined],
    [ata('Remaining_Lifetime_Perc', 0, '0', 169), 'endurance used: 100%'],
    [ata('Remaining_Lifetime_Perc', undefined, '97', 209), undefined],
    [ata('Lifetime_Remaining%', 99, '993', 201), undefined],
    [ata('Lifetime_Remaining%', 5, '53', 201), 'endurance used: 95%'],
    [ata('Perc_Rated_Life_Used', 100, '0', 202), undefined],
    [ata('Perc_Rated_Life_Used', 8, '92', 202), 'endurance used: 92%'],
    [ata('Uncorrectable_Error_Cnt', 99, '40', 187), 'uncorrectable errors: 40'],
    [ata('Current_Pending_ECC_Cnt', 100, '1', 197), undefined],
    [ata('Current_Pending_ECC_Cnt', 100, '2', 197), 'uncorrectable errors: 2'],
    [ata('Reallocate_NAND_Blk_Cnt', 60, '40', 5), 'remapped sectors: 40'],
    [ata('Runtime_Bad_Block', 100, '40', 5), 'remapped sectors: 40'],
    [ata('Runtime_Bad_Block', 60, '40', 183), undefined],
    [{ ...ata('Wear_Leveling_Count', 1, '20'), ...standardWear(2) }, undefined],
    [{ ...ata('Wear_Leveling_Count', 1, '20'), ...standardWear(undefined) }, 'endurance used: 99%'],
    [standardWear(120), 'endurance used: 120%'],
    [{ smart_status: { passed: false, scsi: { asc: 0x0b, ascq: 1 } } }, undefined],
    [{ smart_status: { passed: false, scsi: { asc: 0x5d, ascq: 1 } } }, 'it expects to fail'],
    [{ scsi_grown_defect_list: 40 }, 'remapped sectors: 40'],
    [{ scsi_error_counter_log: { verify: { total_uncorrected_errors: 1 } } }, 'uncorrectable errors: 1'],
  ])
    t.like(
      parse(report),
      { serial: 'S1', health: problem ? 'failing' : 'good', problem },
      JSON.stringify(report),
    );
});

test('a report without a verdict is neither good nor failing', (t) => {
  const asleep = {
    smartctl: { messages: [{ string: 'Device is in STANDBY mode, exit(2)' }], exit_status: 2 },
  };
  for (const output of ['', 'null', '[]', '{"smart_status":', JSON.stringify(asleep)])
    t.deepEqual(parseSmart('/dev/sda', output), { name: '/dev/sda', health: 'unknown' });
});

test('any value in any field gives a result with short, printable texts', (t) => {
  const whole = { ...passed, ...nvme({}), ...ata('Current_Pending_Sector', 100, '0'), ...standardWear(1) };
  const count = JSON.stringify(whole).split(':').length;
  for (const odd of [null, [], [null], {}, -1, 1e308, true, `\u001b[2J${'x'.repeat(999)}\n`])
    for (let place = 0; place <= count; place++) {
      let seen = 0;
      const output = JSON.stringify(whole, (_key, value) => (seen++ === place ? odd : value));
      for (const text of Object.values(parseSmart('/dev/sda', output))) t.regex(text, /^[ -~]{1,100}$/);
    }
});
