//! The decisions, and the names and documents that they use.

pub use biplane_model::{errors_as_text, labelled, listed, named};

#[doc(hidden)]
pub mod compat {

    pub mod indexed {
        pub use biplane_kernel::compat::indexed::{decode, encode};
    }
}

pub mod consensus {
    pub use biplane_kernel::consensus::{
        Consensus, ConsensusError, ConsensusOutput, ConsensusSettings, FORGOTTEN, HardState,
        ImpossibleChange, LogEntry, LogError, Membership, NotProposed, PersistBatch, ReadContext,
        Recovered, SnapshotRecord, WireError, is_answer,
    };

    pub mod limits {
        pub use biplane_kernel::consensus::limits::{
            COMMITTED_BYTES, CONTEXT_BYTES, HELD_BYTES, HELD_MESSAGES, INFLIGHT_MESSAGES, MEMBERS,
            MESSAGE_BYTES, MESSAGE_ENTRIES, NUMBER, PERSISTS, PROPOSAL_BYTES, READIES, READS, TAIL,
            TAIL_BYTES, UNCOMMITTED_BYTES,
        };
    }
}

pub mod drill {
    pub use biplane_kernel::drill::{
        AbortRule, Drill, DrillData, DrillFault, DrillKind, Event, FaultRequest, RegularDrill,
        State, TABLE, TestRow, picture,
    };
    pub use biplane_model::InjectedFault;

    pub mod limits {
        pub use biplane_kernel::drill::limits::{
            DECIDED_WITHIN, DELAY, DELAY_FOR, DELAY_MAX, ERRORS_FOR, ERRORS_PERCENT, FAULT_MAX,
            FAULT_OBSERVED, HOME_PAUSE, HOME_TRIES, HOOK_ROW_WITHIN, REJOIN_GRACE, ROW_WITHIN,
            STANDBY_WITHIN, STAY, STAY_MAX,
        };
    }
}

pub mod enums {
    pub use biplane_model::enums::{labelled, listed, named};
}

pub mod served {
    pub use biplane_kernel::served::{Failing, FailureKind, FailureScope, Share, UserImpact};
}

pub mod experiment {
    pub use biplane_kernel::experiment::{
        Arm, Count, Experiment, Observation, Outcome, Plan, Proof, Request, Results, judge, refutes,
    };

    pub mod limits {
        pub use biplane_kernel::experiment::limits::{
            CLIENT_BUCKETS, FAILING_FOR, FAILURES, FINGERPRINTS, PERIOD, PERIOD_MAX, PERIODS,
            RECENT_PERIODS, RECENT_SAMPLE, REQUESTS, SAMPLE, WITNESSES,
        };
    }
}

pub mod mutants {
    pub use biplane_model::mutants::{Mutant, PLANTABLE, active, plant, uproot, watch};
}

pub mod controller {
    pub use biplane_kernel::controller::{
        Action, AddressCheck, AddressChecked, Advice, AlarmStatus, AskStatus, BackupTrouble, Boot,
        Capacity, CarrierChecks, CarrierKind, CarrierReport, CertifiesStatus, ClientRequest,
        ComparisonResult, ComparisonSummary, ConfigPlan, ConfigRequest, Controller,
        ControllerReport, CopyCounts, Counts, CredentialReport, DataPlaneHint, DatabaseSummary,
        DecisionRecord, DrillPlan, DrillReport, DrillRequest, Effect, EffectId, EffectOrder, Event,
        Explanation, FenceOrder, FenceStatus, FencingRecord, Following, FurtherGroups,
        GatewayReport, GatewayRow, GatewayStatus, GatewaysShown, GoalsShown, GroupComparison,
        GroupOrder, GroupPage, GroupRow, GroupStatus, GroupUsers, GuardStatus, HandoverRecord,
        HolderContacts, HolderStatus, HookOrder, HookRecord, HttpCheck, IdentityReport,
        ImpactRecord, Input, LagStatus, Learned, LeaseStatus, Level, Login, Measure, MeasuredBy,
        Measurement, MemberChanges, MemberHealth, MemberStatus, MirrorReport, MirrorSummary,
        NameTable, NextDrill, Observer, ObserverBoot, ObserverExplained, ObserverInput,
        ObserverOutput, Offer, OpenAsk, OrderSummary, Output, OutputDigest, OutputKind, Overview,
        PathCheck, PathCopies, PathReports, PathResult, Plan, PlaneChecked, PlaneHealth,
        PlaneStatus, ProposalStatus, QuestionStatus, Raise, ReadDetails, Readiness, ReadinessCheck,
        ReadinessResult, ReadinessSummary, ReadinessTopic, Receipt, ReceiptOutcome, ReceiverCheck,
        ReceiverStatus, Refusal, RefusalKind, RelayedReportPart, ReplacementStatus, RequestId,
        RequiredTarget, Response, RoundTrips, RoutePaths, RouteTable, SecondaryChecked,
        SerialQuestion, ServedZones, ServerSummary, ServiceMeasured, ServiceOnPlane, ServiceStatus,
        ShiftPlan, ShiftReport, ShiftRequest, SiteRoundTrip, Size, SoFar, StartError, Status,
        StepRecord, StoreSummary, StoreTrouble, SwitchKind, SwitchRequest, SwitchoverRecord,
        Traffic, UnreturnedStatus, UpgradeShown, UpgradeStatus, UpkeepReport, UserCounts,
        UserRates, View, Wiring,
    };
    pub use biplane_model::{Expiry, RouteEntry, UserHold, WatchedCertificate};

    #[doc(hidden)]
    pub use biplane_kernel::controller::HolderContacts as HoldersHeard;

    #[doc(hidden)]
    #[deprecated(note = "use `MemberHealth`")]
    pub type MemberCard = MemberHealth;

    #[doc(hidden)]
    #[deprecated(note = "use `ServedZones`")]
    pub type Served = ServedZones;

    pub mod limits {
        use std::time::Duration;

        pub use biplane_kernel::controller::limits::{
            ABORT_COUNTED, ABORT_FAILURES, ABORT_PAUSE, ADDRESSES_CHECKED, AGENT_AWAY,
            AGENT_SILENT, ALARM_CHECK_INTERVAL, ALARM_CLEARS, ALARM_RAISE_DELAY, ALARM_REWORDED,
            ASK_BACKOFF_MAX, ASK_BACKOFF_MIN, ASKS_LOOKED_AT, AWAITED_EVERY, AWAITED_TOLD, BATCH,
            CARD, CLOCK_DIFFERENCE_MS, CLOCK_READING_LIFE, CLOCK_SPANS, CLOCKS_AWAITED,
            COMMAND_BYTES, COMPACTED_BYTES, COMPACTED_ENTRIES, COMPARED_AGAIN, COMPARED_AT_ONCE,
            CONVERGING_NAMED, CREDENTIAL_REPORT_LIFE, DEVICE_DOUBLINGS, DEVICE_LOST, DEVICE_PAUSE,
            DEVICE_PAUSE_MAX, DEVICES_AT_ONCE, DIGEST_ENTRIES, DIGESTS_KEPT, DNS_ASKED,
            DNS_BEHIND_PAUSE, DWELL_TICK, EFFECTS, ENTRY_WEIGHT, EXPLAIN_WAITS, EXPLAINED_SERVICES,
            FAILED_LOGIN_ALARM_LIFE, FAILED_LOGIN_REPORT_INTERVAL, FAILED_LOGINS_FOR_ALARM,
            FINAL_POSITION_WAIT, GATEWAY_BEHIND, GATEWAY_FORGOTTEN, GATEWAY_LOST, GATEWAY_SILENCE,
            GATEWAY_TWINS, GATEWAYS, GATHER, GATHER_FROM, GROUPS_INSPECTED, HEARTBEAT,
            HELD_LOOKED_AT, HELD_PAUSE, HOLD_FORGOTTEN, HOLDERS_HEARD, HOOK_PAUSE, HOOK_TRIES,
            HOSTS_RESOLVED, IN_TOUCH_WINS, KEEPS_UP, LAG_CHECK_INTERVAL, LAG_FAILURES, LAG_KEPT,
            LAGS_AT_ONCE, LEARNER_PROMOTION_DELAY_MAX, LEARNER_STEADY, LEDGER_TICK,
            LISTENERS_REPORTED, LOCAL_TWIN_OVERLAP, LOG_BYTES, LOG_ENTRIES, LOGINS_REPORTED,
            LOSSES_AFTER, LOSSES_BEFORE, LOSSES_FORGOTTEN, LOSSES_STEP, MIRROR_PATHS_REPORTED,
            NAME_HELD, NO_ACTIVE_AGENT_AFTER, NO_GUARANTEE, NOT_READY, NOTICES_TOGETHER,
            NOTIFY_ASIDE, NOTIFY_BUSY_MAX, NOTIFY_DOUBLINGS, NOTIFY_FAILS, NOTIFY_PAUSE,
            NOTIFY_PAUSE_MAX, NOTIFY_REFUSED_STANDS, OBSERVATIONS_LAST, OLD_CONTROLLERS, OUTBOX,
            OUTBOX_WEIGHT, OVERVIEW_GROUPS, OVERVIEW_ITEMS, OVERVIEW_RECENT, OVERVIEW_SWITCHOVERS,
            OWN_REQUESTS, PATH_BROKEN, PATH_FAULT_CHARS, PATH_REPORT_LIFE, PATHS_NAMED,
            PATHS_RECHECKED, PORTS_CHECKED, PROPOSED, RECEIPT_LOST, RELAYED, REPEATED,
            REPLACEMENT_OVERDUE, REQUESTS, RESEND, RESEND_CONFIG, RESEND_DOUBLINGS, REWIND_AFTER,
            ROUTES_CHECKED, SCHEDULE_CLOCKS_MS, SITE_WAIT, SLOW_GROUPS, STANDBY_AWAY,
            TARGET_FAULT_CHARS, TWIN_OVERLAP, UNMADE_CARDS, UNMADE_SHOWN, UNREACHED,
            UNRUNNABLE_CHECKS_REPORTED, UPKEEP_REPORT_LIFE, USER_ERRORS_AGAIN, USERS_AWAITED,
            USERS_FAILED, VERIFY_LINGERS, VERIFY_NAMES, VERIFY_PAUSE, VERSIONS_MIXED, VOTING,
            ZONES_ASKED,
        };
        pub use biplane_model::{CERTIFICATE_DAYS, CERTIFICATES_REPORTED};

        #[doc(hidden)]
        #[deprecated(note = "use `ALARM_CHECK_INTERVAL`")]
        pub const ALARM_LOOK: Duration = ALARM_CHECK_INTERVAL;

        #[doc(hidden)]
        #[deprecated(note = "use `ALARM_RAISE_DELAY`")]
        pub const ALARM_STANDS: Duration = ALARM_RAISE_DELAY;

        #[doc(hidden)]
        #[deprecated(note = "use `LAG_CHECK_INTERVAL`")]
        pub const LAG_LOOK: Duration = LAG_CHECK_INTERVAL;

        #[doc(hidden)]
        #[deprecated(note = "use `LEARNER_PROMOTION_DELAY_MAX`")]
        pub const LEARNER_PATIENCE: Duration = LEARNER_PROMOTION_DELAY_MAX;

        #[doc(hidden)]
        #[deprecated(note = "use `FAILED_LOGIN_ALARM_LIFE`")]
        pub const LOGINS_STAND: Duration = FAILED_LOGIN_ALARM_LIFE;

        #[doc(hidden)]
        #[deprecated(note = "use `FAILED_LOGIN_REPORT_INTERVAL`")]
        pub const LOGINS_TOLD: Duration = FAILED_LOGIN_REPORT_INTERVAL;

        #[doc(hidden)]
        #[deprecated(note = "use `NO_ACTIVE_AGENT_AFTER`")]
        pub const NOBODY_ACTS: Duration = NO_ACTIVE_AGENT_AFTER;

        #[doc(hidden)]
        #[deprecated(note = "use `REPLACEMENT_OVERDUE`")]
        pub const REPLACEMENT_RESTS: Duration = REPLACEMENT_OVERDUE;

        #[doc(hidden)]
        #[deprecated(note = "use `UNRUNNABLE_CHECKS_REPORTED`")]
        pub const UNMADE_TOLD: usize = UNRUNNABLE_CHECKS_REPORTED;
    }
}

pub mod domain {
    pub use biplane_model::{
        AccessRole, Address, Affinity, AlarmId, AskId, BasicAuth, CheckName, Decimal, DeviceName,
        DnsProbe, DnsType, DrillId, Endpoint, Epoch, EvacuationId, EventId, ExecProbe, Field,
        FieldValue, Form, FreezeName, GatewayName, GroupName, GrpcProbe, HealthState, HolderName,
        HostName, HttpProbe, IdError, Incarnation, JsonError, Kinship, LOTS, LedgerTime, Lineage,
        MemberId, MemberName, MetricSample, Moment, NameError, NoSuchRole, NotifyName, OutageId,
        PersonId, PlaneName, Principal, PrincipalName, ProbeFault, ProbeId, ProbeKind, ProbeOrder,
        ProbeResult, ProbeTarget, ProbeTimings, PrometheusProbe, QuestionId, Quorum, RESTORE_GAP,
        Reason, Reasons, RequestFields, RoundTrip, Route, RuleName, ServiceName, ShareEnd, ShiftId,
        SiteName, Stamp, StatePair, StickyKey, SwitchoverId, TeamName, Timer, TlsProbe, Verdict,
        Verification, VerificationResult, WallTime, base64, first_index_of, generation_at,
        is_before_restore, labelled, lag_in_words, listed, lot, lot_of_key, named, nearest,
        read_json, span_words, spoken_span, whole_ms,
    };

    pub mod bits {
        pub use biplane_model::bits::{hex, mix, next_splitmix, splitmix};
    }

    pub mod legible {
        pub use biplane_model::legible::{lines, one_line, shortened, steers, wrapped};
    }

    pub mod reasons {
        pub use biplane_model::reasons::{
            Entry, aborted_by, aborted_by_freeze, activation_timed_out, active_plane_recovered,
            active_plane_unhealthy, address_not_checked, address_of_other_plane,
            address_plane_unknown, address_unreachable, addresses_outdated, advice_accept_loss,
            advice_certify_fence, advice_repair_target, after_hook_pending, agent_check_failing,
            agent_silent, agent_stop_unconfirmed, agent_stopped_service, agents_not_stopped,
            alarm_acknowledged, alarm_cleared, alarm_raised, alarm_resolved, all_frozen,
            all_services_up, all_thawed, already_configured, already_there, approval_carried_out,
            approval_certified, approval_denied, approval_ended, approval_expired,
            approval_granted, approval_in_state, approval_pending, approval_requested,
            approval_superseded, approve_fence, approve_move, approve_relief, approved_author,
            approved_but_held, approved_but_unconfirmed, approved_by, ask_answered, ask_open,
            author, authority_ending, awaiting_approval, backup_failed, backup_overdue,
            before_hook_failed, both_fail, both_slow, budget_exhausted, capacity_enough,
            capacity_unproven, capacity_untried, carrier_without_route, catch_up_timed_out,
            certificate_expired, certificate_expiring, certificate_file_ending,
            certificate_files_rejected, check_cannot_run, check_not_possible, check_runs_nowhere,
            check_saw, client_certificate_expired, client_certificate_expiring, clock_ahead,
            clock_behind, closed_by_restore, cluster_restored, config_applied, config_changed,
            controller_admitted, controller_apart, controller_isolated, controller_lagging,
            controller_moved, controller_one_way, controller_replaced, controller_still_answers,
            controller_unreachable, controllers_apart, controllers_too_few,
            data_advice_accept_loss, data_agent_silent, data_agent_unreachable, data_agents_apart,
            data_approval_pending, data_drill_checked, data_drill_no_row, data_drill_row_lost,
            data_drill_unchecked, data_fork, data_fork_counted, data_fork_discarded,
            data_fork_uncounted, data_fork_waits, data_group_held, data_home_recovered,
            data_loss_bounded, data_loss_none, data_loss_unbounded, data_no_guarantee,
            data_no_primary, data_not_adopted, data_not_streaming, data_server_note,
            data_standby_behind, data_state_unknown, data_synchronous_suspended, data_unconfirmed,
            database_catch_up_timed_out, database_loss_unknown, database_may_lose,
            database_missing, database_no_such_fork, database_not_adopted, database_old_report,
            database_rejoin_allowed, database_second_agent, database_target_behind,
            database_target_no_standby, database_target_not_following, database_target_silent,
            database_transactions_lost, device_asked, device_confirmed, device_confirmed_late,
            device_failed, device_failing, device_host_shared, device_timed_out,
            dns_answer_unexpected, dns_behind, dns_server_not_following, dns_server_silent,
            dns_unconfirmed, drain_expired, drill_arrived, drill_cannot_override,
            drill_check_failed, drill_connections_failed, drill_connections_lost, drill_cut_short,
            drill_denied, drill_ended, drill_ended_away, drill_ended_unverified, drill_frozen,
            drill_goal_missed, drill_home_down, drill_late, drill_leader_changed,
            drill_left_group_away, drill_license_expired, drill_no_new_leader, drill_not_due,
            drill_not_moved, drill_of_dependency, drill_outbound_ended, drill_over, drill_overdue,
            drill_return_ended, drill_return_failed, drill_returns, drill_skipped,
            drill_start_missed, drill_started, drill_stay_over, drill_stay_too_long,
            drill_steps_skipped, drill_switched, drill_target_unhealthy, drill_took,
            drill_verified, drill_votes_missing, driver_failing, driver_files_rejected,
            driver_target, driver_target_failing, dry_run_passed, during_drill, ended_by_restore,
            ended_with_verdict, endpoints_equal, ends_operation, ends_proposal, epoch_implausible,
            epoch_kept, epoch_kept_exclusive, epoch_kept_moving, epoch_not_raised, epoch_raised,
            epoch_will_be_raised, evacuating, evacuation_ended, evacuation_group_moving,
            evacuation_shift_frozen, evacuation_started, evacuation_switchover_ended,
            evacuation_switchover_stuck, evacuation_switchover_unknown, failback, failback_started,
            failover, failover_done, failover_done_broken, failover_done_unverified,
            failover_group_removed, failover_overtaken, failover_started, failover_stuck,
            failover_undone, failovers_done, failovers_not_verified, failovers_started,
            failovers_stuck, failovers_unfinished, fault_below_max_errors, fault_below_median,
            fault_delay, fault_errors, fault_not_approved, fault_not_escaped, fault_not_noticed,
            fault_noticed, fault_over, fault_shift_ended, fault_target_excluded,
            fault_while_learning, fault_with_one_gateway, fault_withdrawn, fault_without_gateway,
            fault_without_max_errors, fault_without_mirror, fault_without_when_slow,
            fence_certified, fence_ended, find, first_leader, first_names, follower_apart,
            follower_held, follower_unverified, follows_leader, freeze_expired, freeze_window,
            freeze_window_not_due, freezes_expired, front_door, frozen_by_restore, gap_in_failures,
            gap_in_latency, gateway, gateway_ahead, gateway_behind, gateway_files_rejected,
            gateway_name_shared, gateway_on_old_epoch, gateway_removed, gateway_traffic,
            gateway_unreachable, gateway_unreported, gateways_on_old_epochs, group_frozen,
            group_held, group_held_by_policy, group_kind_locked, group_left_configuration,
            group_name_freed, group_name_not_free, group_not_carried, group_not_ready,
            group_removed, group_renamed, group_resumed, group_thawed, groups_changed,
            groups_moved, groups_moving, groups_staying, groups_waiting, hold_asks, hold_both_down,
            hold_budget, hold_degraded, hold_dwell, hold_follower_not_up, hold_follows,
            hold_frozen, hold_in_flight, hold_no_data, hold_not_enough_down, hold_observed,
            hold_one_site_voted, hold_partial, hold_rule, hold_shared_down, hold_target_asleep,
            hold_target_drained, hold_target_lacks_data, hold_target_not_good,
            hold_target_unstable, hold_target_waking, hold_too_few_sites, hold_unproven,
            holder_removed, holder_unhealthy, holder_unhealthy_stopped, holders_accounted_for,
            home_recovered, hook_failed, hook_output_invalid, hook_receipt_mismatch, hook_removed,
            hook_skipped, ignores_drain, ignores_flapping, ignores_freeze, in_progress,
            initial_cluster_file, interrupted_by_switchover, invalid_tokens, key_reused, lag,
            lag_blocks_fence, lag_not_asked, lag_too_high, lag_unknown, lag_unmeasured,
            lease_again, lease_dissolved, lease_done, lease_fencing, lease_full, lease_keeps,
            lease_nobody_waited_for, lease_not_active, lease_not_asked, lease_not_done,
            lease_not_fenced, lease_old_epoch, lease_other_fence, lease_unaccounted, lease_unknown,
            leases_expired, listener_without_route, logins_ended, logins_failed, loss_accepted,
            lost_holder_removed, made_exclusive, may_have_written, maybe_same_person, member,
            member_cloned, member_id_used, mirror_idle, mirror_path_differs, mirror_path_fails,
            mirror_path_silent, mirror_result, mirror_traffic, more_alarms, more_failures,
            more_gateways, more_paths, move_denied, move_proposed, name_taken, needs_ruleset,
            new_leader_decided, no_active_plane, no_agent_on_standby, no_agent_registered,
            no_evacuation, no_gateway_follows, no_group_there, no_holder_started, no_loss_named,
            no_other_plane, no_plane_may_run, no_proof, no_replacement, no_samples,
            no_standby_agent, no_such_alarm, no_such_ask, no_such_device, no_such_drill,
            no_such_group, no_such_plane, no_such_rule, no_such_shift, no_such_switchover,
            no_way_back, not_active, not_configured, not_exclusive, not_one_controller,
            not_only_addresses, not_prepared, notice, notice_refused, notices,
            observer_cannot_check, observer_isolated, observer_returned, observer_silent,
            observer_unreachable, observers_miss_standby, old_controller_runs, on_behalf_of,
            only_controller, only_observer_at, operation_aborted, operator_aborted,
            operator_intervened, operator_paused, operator_resumed, operator_retried,
            operator_skipped, other_configuration, others_no_majority, outage_rehearsed,
            overtaken_by, path_behind, path_check_fails, path_fell_back, path_knows_one_site,
            path_leads_to_other_plane, path_not_checked, path_plane_unknown, path_requests_fail,
            path_silent, path_unreachable, plane_activated, plane_drained, plane_fails,
            plane_flapping, plane_health, plane_lags, plane_not_healthy, plane_slow,
            plane_undrained, plane_worse, precheck_condition_changed, precheck_failed,
            precheck_route_changed, precheck_timed_out, precheck_unreachable, prechecks,
            probes_hang, proposal_denied, proposal_replaced, proposer_is_no_second_person,
            proposer_only_proposes, public_endpoint_fails, public_endpoint_plane_unknown,
            question_closed, receiver_failing, receiver_heartbeats_failing, receiver_refused,
            receiver_unusable, relief_approved, relief_cause, relief_held, relief_needless,
            relief_not_better, relief_served, relief_too_few, relief_turned_off, rename_exclusive,
            rename_held, reopened_after_restore, replacement_cancelled, replacement_past_return,
            replacement_planned, replacement_promoted, replacement_rests, replacement_under_way,
            replaces_switchover, required_target_silent, required_target_unconfirmed,
            restore_certified, route_broken, route_changed, route_not_carried, route_not_verified,
            routed, routed_back, rule_at_least, rule_at_most, rule_gate, rule_room_kept,
            same_person, schedule_excepted, schedule_outside_windows, scheduled_drill_failed,
            scoped_admin, secondary_behind, secondary_not_notified, secondary_silent,
            self_revocation, service_not_up, services_down, services_in_use, setting_cluster_name,
            setting_consensus_timing, setting_dns_name, setting_fixed, setting_group_kind,
            setting_members, setting_planes, setting_route, setting_service_data, several,
            share_routed, shift_cannot_finish, shift_complete, shift_frozen_on_failed_plane,
            shift_of_exclusive_group, shift_paused, shift_paused_by, shift_resumed, shift_started,
            shift_step_skipped, shift_steps_invalid, shift_switchover_failed, shift_target_drained,
            shift_target_unhealthy, shift_target_worse, shift_turned_back, shift_undecided,
            shift_waiting, shift_with_before_hook, shift_without_routes, site_failed,
            site_observer, site_returned, site_shared, site_unreachable, skipped_before_hook,
            skipped_drain, skipped_flap_limit, skipped_rule, skipped_start_report,
            skipped_stop_report, skipped_target_verdict, skipped_verification, slower_answers,
            split_blocks_change, split_complete, split_in_force, split_not_configured,
            split_step_not_compared, split_unchanged, stale_configuration, stale_epoch,
            stale_report, standby_down, standby_lags, standby_service_stopped, step_outdated,
            still_fenced, stop_unconfirmed, store_missing, store_overwritten, store_replaced,
            store_unusable, success_rate_too_low, suspected_by_drill, suspected_by_gateway,
            suspected_by_leader, suspected_by_observer, suspected_by_report, suspected_by_users,
            switch_helps, switch_may_help, switch_no_help, switch_no_known_fault,
            switchover_changed, switchover_in_state, switchover_overtaken, switchover_started,
            switchover_stuck, target_behind, target_not_up, target_service_unhealthy,
            target_unconfirmed, time_ahead, time_returned, time_rewound, token_created,
            token_dropped, token_expiring, token_in_use_expired, token_in_use_expiring,
            token_revoked, tokens_restored, too_few_samples, too_many_drills,
            too_many_own_proposals, too_many_proposals, too_many_shifts, too_many_tokens,
            trial_not_compared, trial_succeeded, two_findings, two_persons, unknown_command,
            unusual_latency, unusual_load, unverified, unverified_exclusive,
            unverified_source_down, upgrade_finished, upgrade_unfinished, users_control,
            users_cut_off, users_evidence_ended, users_fail, users_fail_behind_checks,
            users_failed_before, users_on_inactive_plane, users_retried, users_sampled,
            users_served, value_above, value_below, value_highest, value_lowest, verdict_changed,
            verdict_flapping, verdict_split, verdict_unknown, verdicts_changed,
            verification_skipped, verified, verified_with_late_gateways, waits_for_log,
            waits_for_majority, waits_for_person, waits_for_start, waits_for_step,
            waits_for_switchover, waits_for_warning, waking_alarm, waking_alarm_in_outage,
            waking_done, waking_failed, waking_hook_failed, waking_hook_late, waking_started,
            waking_too_slow, why_both_worse, why_dependency_down, why_learning, why_not_compared,
            why_only_down, why_only_worse, why_rehearsed, why_uncertain, why_unhealthy, why_usual,
            why_worse_but, would_move, wrong_shift_state, wrong_switchover_state,
        };
    }

    pub mod transitions {
        pub use biplane_model::transitions::{Transitions, next, picture};
    }

    #[doc(hidden)]
    pub use self::sorted::{MapTakeIf, Order, SetTakeIf, SortedMap, SortedSet};

    #[doc(hidden)]
    pub mod sorted {
        use std::cmp::Ordering;
        pub use std::collections::btree_map::Entry;
        use std::collections::{BTreeMap, BTreeSet};

        #[doc(hidden)]
        #[deprecated(note = "use `BTreeMap`")]
        pub type SortedMap<K, V> = BTreeMap<K, V>;
        #[doc(hidden)]
        #[deprecated(note = "use `BTreeSet`")]
        pub type SortedSet<T> = BTreeSet<T>;

        #[deprecated(note = "use the `sort` methods of slices")]
        pub trait Order<T> {
            fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering);

            fn order_by_key<K: Ord>(&mut self, mut key: impl FnMut(&T) -> K) {
                self.order_by(|one, other| key(one).cmp(&key(other)));
            }

            fn order(&mut self)
            where
                T: Ord,
            {
                self.order_by(T::cmp);
            }
        }

        impl<T> Order<T> for [T] {
            fn order_by(&mut self, compare: impl FnMut(&T, &T) -> Ordering) {
                self.sort_by(compare);
            }
        }

        #[deprecated(note = "use `BTreeMap::extract_if`")]
        pub trait MapTakeIf<K, V> {
            #[must_use]
            fn take_if(&mut self, take: impl FnMut(&K, &mut V) -> bool) -> Self;
        }

        impl<K: Ord, V> MapTakeIf<K, V> for BTreeMap<K, V> {
            fn take_if(&mut self, take: impl FnMut(&K, &mut V) -> bool) -> Self {
                self.extract_if(.., take).collect()
            }
        }

        #[deprecated(note = "use `BTreeSet::extract_if`")]
        pub trait SetTakeIf<T> {
            #[must_use]
            fn take_if(&mut self, take: impl FnMut(&T) -> bool) -> Self;
        }

        impl<T: Ord> SetTakeIf<T> for BTreeSet<T> {
            fn take_if(&mut self, take: impl FnMut(&T) -> bool) -> Self {
                self.extract_if(.., take).collect()
            }
        }

        pub mod iter {
            use std::collections::btree_map;

            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::IntoIter`")]
            pub type IntoIter<K, V> = btree_map::IntoIter<K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::IntoKeys`")]
            pub type IntoKeys<K, V> = btree_map::IntoKeys<K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::IntoValues`")]
            pub type IntoValues<K, V> = btree_map::IntoValues<K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::Iter`")]
            pub type Iter<'a, K, V> = btree_map::Iter<'a, K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::IterMut`")]
            pub type IterMut<'a, K, V> = btree_map::IterMut<'a, K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::Keys`")]
            pub type Keys<'a, K, V> = btree_map::Keys<'a, K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::Range`")]
            pub type Range<'a, K, V> = btree_map::Range<'a, K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::Values`")]
            pub type Values<'a, K, V> = btree_map::Values<'a, K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_map::ValuesMut`")]
            pub type ValuesMut<'a, K, V> = btree_map::ValuesMut<'a, K, V>;
            #[doc(hidden)]
            #[deprecated(note = "use `std::collections::btree_set::Range`")]
            pub type KeyRange<'a, K, V> =
                std::iter::Map<btree_map::Range<'a, K, V>, fn((&'a K, &'a V)) -> &'a K>;
        }
    }

    pub mod as_text {
        pub use biplane_model::as_text::{deserialize, serialize};

        #[doc(hidden)]
        pub use biplane_model::as_text::deserialize as decode;

        #[doc(hidden)]
        pub use biplane_model::as_text::serialize as encode;
    }

    pub mod millis {
        pub use biplane_model::millis::{deserialize, serialize};

        #[doc(hidden)]
        pub use biplane_model::millis::deserialize as decode;

        #[doc(hidden)]
        pub use biplane_model::millis::serialize as encode;
    }

    pub mod packed {
        pub use biplane_model::packed::{deserialize, serialize};

        #[doc(hidden)]
        pub use biplane_model::packed::deserialize as decode;

        #[doc(hidden)]
        pub use biplane_model::packed::serialize as encode;
    }

    pub mod pairs {
        pub use biplane_model::pairs::{deserialize, serialize};

        #[doc(hidden)]
        pub use biplane_model::pairs::deserialize as decode;

        #[doc(hidden)]
        pub use biplane_model::pairs::serialize as encode;
    }
}

pub mod health {
    pub use biplane_kernel::health::{
        Changes, Check, CheckSeen, CheckState, Debounce, ObservedChecks, Prober, Require,
        SampleSeen, Service, Verdict, evaluate, probe_rate, verdict,
    };

    pub mod limits {
        pub use biplane_kernel::health::limits::{
            FIRST_PROBE_WITHIN, JITTER_PART, OVERLOAD_WAIT, REFERENCE_FAST_INTERVAL, RESULT_GRACE,
            SAMPLES, SHORTEST_INTERVAL, TRAVEL, UNMADE_FOR, UNMADE_PROBES,
        };
    }

    #[doc(hidden)]
    #[deprecated(note = "use `ObservedChecks`")]
    pub type Seen = ObservedChecks;
}

pub mod insight {
    pub use biplane_kernel::insight::{
        Assessment, Calls, Capacity, CapacityTracker, Comparison, Culprit, Finding,
        LEARNING_WINDOWS, MAX_CULPRITS, Range, Reading, Served, Side, Signal, Unusual,
        WINDOW_SECONDS, Window, culprits,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `CapacityTracker`")]
    pub type Room = CapacityTracker;
}

pub mod lease {
    pub use biplane_kernel::lease::{
        Agent, AgentInput, AgentOutput, CheckRule, Database, DatabaseEntry, DatabaseOrder,
        DatabaseReport, DatabaseSetup, DeviceRequestId, Enforcement, Exclusive, Fence, FenceEntry,
        FenceTimes, FencedBy, GroupLease, HeldLease, Holder, HolderAction, HookKind, KeptBound,
        LeaseEntry, LeaseRecord, OrderKind, ParseRunError, PeerReply, PeerRequest, Phase,
        ProcessOrder, ProcessReport, ProcessState, Proof, Refusal, RegisteredHolder, Registration,
        RegistrationState, Rejoin, Renewal, RenewalReply, RenewalTimeouts, ReplicationReport,
        RestoredFence, Run, RunPermit, Store, StoreProgress, StoreReport, TenureError, Terms,
        TermsError, Unwell, answer,
    };
    pub use biplane_model::{
        Concern, ConcernKind, DatabaseRole, DatabaseState, Duty, EngineKind, Fork, LocalFacts,
        MaxLoss, Promotions,
    };

    #[doc(hidden)]
    pub use biplane_kernel::lease::RenewalReply as Answer;

    #[doc(hidden)]
    pub use biplane_kernel::lease::ParseRunError as NoRun;

    #[doc(hidden)]
    pub use biplane_kernel::lease::FenceTimes as Notes;

    #[doc(hidden)]
    pub use biplane_kernel::lease::HolderAction as Order;

    #[doc(hidden)]
    pub use biplane_kernel::lease::RegistrationState as Standing;

    #[doc(hidden)]
    #[deprecated(note = "use `DeviceRequestId`")]
    pub type Asked = DeviceRequestId;

    #[doc(hidden)]
    #[deprecated(note = "use `HeldLease`")]
    pub type Hold = HeldLease;

    #[doc(hidden)]
    #[deprecated(note = "use `RenewalTimeouts`")]
    pub type Pace = RenewalTimeouts;

    #[doc(hidden)]
    #[deprecated(note = "use `RunPermit`")]
    pub type Right = RunPermit;

    #[doc(hidden)]
    #[deprecated(note = "use `RegisteredHolder`")]
    pub type Seat = RegisteredHolder;

    #[doc(hidden)]
    #[deprecated(note = "use `GroupLease`")]
    pub type Tenure = GroupLease;

    pub mod limits {
        pub use biplane_kernel::lease::limits::{
            DRIFT_PPM, GROUPS_TOGETHER, MARKS, POSITIONS, REGISTERED, RENEWALS_SENT, RUNS_FOLLOWED,
            RUNS_TOGETHER, STANDBY_RENEW_FACTOR,
        };
        pub use biplane_model::DATABASE_TEXT;

        #[doc(hidden)]
        #[deprecated(note = "use `STANDBY_RENEW_FACTOR`")]
        pub const STANDS_BY: u32 = STANDBY_RENEW_FACTOR;
    }
}

pub mod ledger {
    use std::collections::{BTreeMap, BTreeSet};
    use std::time::Duration;

    use biplane_kernel::drill::DrillKind;
    use biplane_kernel::health::Verdict;
    use biplane_kernel::lease::LeaseEntry;
    pub use biplane_kernel::ledger::{
        ALARMS_SINCE, AbortEvacuationCommand, About, Alarm, AlarmKind, Alarms, AllUnreturned,
        Applied, ApprovalRequest, AskState, Attribution, Audit, AuditHead, AuditLine, AuditLink,
        AuditPage, AuditRecord, Authorization, Backup, BackupError, BackupHeader, Ballot, Budget,
        CALENDAR, Certifies, Change, Chat, ChatService, ClientKey, Cluster, Command,
        ComparisonSettings, Condition, ConfigCommand, DATABASES_SINCE, DRILLS_SINCE,
        DatabaseStatus, Device, Downtime, DrillCommand, Drills, EVIDENCE_SINCE, Envelope,
        EvacuateCommand, Evacuation, Evacuations, EventKind, Events, Evidence, FAILBACK, FOLLOWS,
        FORMAT, Fault, FenceProof, FlapLimit, Format, FreezeWindow, GUARDS_SINCE, GatewayRoute,
        Goals, GoesHome, Group, GroupState, HEALTH_SINCE, HookReceipt, INSIGHT_SINCE,
        InterveneCommand, KEYS_SINCE, KINDS_SINCE, KeptConfig, LEASES_SINCE, Ledger, Logged,
        LoggedEvent, MAJORITY_TIME_SINCE, MEMBERS_SINCE, MONTHS_SINCE, Member, MemberCommand,
        MemberWish, Members, Metric, MetricLabels, MetricSource, Mode, Month, Months, Move,
        NewFile, Notice, Notify, NotifyKind, OPERATIONS_SINCE, Observer, ObserverState, OutWhen,
        Outage, OutageEnd, OutageResult, Outcome, PERSONS_SINCE, PROPOSER_SINCE, Phase, Plane,
        Policy, Proposal, PublicEndpointCheck, Question, REASONS_SINCE, RECONFIGURE_SINCE,
        RESTORE_SINCE, RULESET, RecordHistory, RefusalReason, Refused, ReliefCommand, Replacement,
        ReplacementStep, ReplayError, RequestKey, Restore, RestoreError, Restored, Restriction,
        RestrictionAuthor, Retired, Role, Roster, SAFE_CHANGES_SINCE, SCHEDULE, SPLIT,
        SPLITS_SINCE, SharedFault, ShiftCommand, ShiftControl, Shifts, SnapshotError, SplitReturn,
        SplitStatus, StateVisitor, SteerCommand, SwitchCommand, TOKENS_RESTORED, TOKENS_SINCE,
        Timing, TokenChange, TokenState, Transition, USERS_SINCE, Unreturned, UpgradeCommand,
        UserErrors, WATCHED_SINCE, WhenBothDown, WhenSlow, Wording, as_written, changes,
        first_member_id, keep_new_faults, key_as_written, percentages, replay_store,
        with_addresses_of,
    };
    use biplane_model::{
        DrillId, Epoch, FreezeName, GroupName, Incarnation, Lineage, MemberId, PlaneName, Reason,
        RuleName, ServiceName, WallTime,
    };
    pub use biplane_model::{OnSwitch, ProxyProtocol};

    pub mod limits {
        pub use biplane_kernel::ledger::limits::{
            ADDRESS_CHARS, ALARMS_OF_KIND, ANCHORS_KEPT, ASKED_EASILY, ASKED_GROUP, ASKS_KEPT,
            AUDIT_LINKS, AUTOMATIC_TIMES_KEPT, CHANGES_SHOWN, CONFIGS_BYTES, CONFIGS_KEPT,
            DELAY_TOLD, DELAYS_KEPT, DRILL_ALONE, DRILLED_WITHIN, DRILLS_AT_ONCE, DRILLS_KEPT,
            EPOCHS_RAISED, EVACUATED_AT_ONCE, EVACUATION_STANDBY_WAIT, EVACUATIONS_KEPT,
            EVENTS_KEPT, EXPIRED_FOR, FAILBACK_LOOK, FAILBACK_SHARE, FAILED_CHECKS_KEPT,
            FAILOVERS_NAMED, FAILOVERS_TOLD, FAULT_CHARS, FAULTS_IN_FULL, FORMER_NAMES_KEPT,
            GENERATIONS_SKIPPED, GROUP_CHANGES_TOLD, MONTHS_KEPT, NOTICES_KEPT, OUTAGES_KEPT,
            OUTCOMES_KEPT, OUTCOMES_KEPT_FOR, PIN_BYTES, PINS, PROPOSALS, PROPOSALS_EACH,
            PROPOSALS_KEPT, QUESTIONS_KEPT, REASON_MAX, REFUSALS_KEPT, REMOVED_GROUPS_KEPT,
            RESTORES_KEPT, RETIRED_KEPT, ROUND_EXTENSION_MAX, ROUND_TIME_PER_GROUP, SEEN_BEFORE,
            SHIFTS_AT_ONCE, SHIFTS_KEPT, SPLIT_DOUBLINGS, SPLIT_RETURNS_AFTER, SPLIT_SETTLES,
            STEPS_BEFORE_MARKS, SWITCHOVERS_KEPT, TIME_AHEAD, TOKENS, UNRETURNED_KEPT,
            UNSAID_NAMED, USER_ERRORS_LAST, VERDICT_CHANGES_TOLD, VERDICT_STABLE, VERDICTS_TOLD,
        };
    }
    use biplane_kernel::switchover::{Guards, Hooks, Kind, KnownLag, Switchover};

    #[doc(hidden)]
    pub use biplane_kernel::ledger::Authorization as By;

    #[doc(hidden)]
    pub use biplane_kernel::ledger::RecordHistory as Kept;

    #[doc(hidden)]
    pub use biplane_kernel::ledger::StateVisitor as Look;

    #[doc(hidden)]
    pub use biplane_kernel::ledger::ShiftControl as Steer;

    #[doc(hidden)]
    pub use crate::kernel::compat::indexed;

    #[doc(hidden)]
    #[deprecated(note = "use `ApprovalRequest`")]
    pub type Ask = ApprovalRequest;

    #[doc(hidden)]
    #[deprecated(note = "use `Attribution`")]
    pub type Done = Attribution;

    #[doc(hidden)]
    #[deprecated(note = "use `PublicEndpointCheck`")]
    pub type DoorCheck = PublicEndpointCheck;

    #[doc(hidden)]
    #[deprecated(note = "use `Restriction`")]
    pub type Placed = Restriction;

    #[doc(hidden)]
    #[deprecated(note = "use `RestrictionAuthor`")]
    pub type PlacedBy = RestrictionAuthor;

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::against_drill`")]
    pub fn against_drill(
        ledger: &Ledger,
        (group, kind): (&GroupName, DrillKind),
        overrides: &BTreeSet<RuleName>,
        stay_ms: u64,
    ) -> Vec<Reason> {
        ledger.against_drill((group, kind), overrides, stay_ms)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::against_evacuation`")]
    pub fn against_evacuation(ledger: &Ledger, plane: &PlaneName) -> Vec<RefusalReason> {
        ledger.against_evacuation(plane)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::against_shift`")]
    pub fn against_shift(ledger: &Ledger, group: &GroupName, steps: &[u8]) -> Vec<Reason> {
        ledger.against_shift(group, steps)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::against_switch`")]
    pub fn against_switch(
        ledger: &Ledger,
        command: &SwitchCommand,
        by: Authorization,
    ) -> Vec<RefusalReason> {
        ledger.against_switch(command, by)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::dwells`")]
    pub fn any_dwell_runs(ledger: &Ledger) -> bool {
        ledger.dwells()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::broken_rules`")]
    pub fn broken_rules(ledger: &Ledger) -> Vec<(&RuleName, String)> {
        ledger.broken_rules()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::calendars`")]
    pub fn calendars(ledger: &Ledger) -> usize {
        ledger.calendars()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::caught_up`")]
    pub fn caught_up(ledger: &Ledger, switchover: &Switchover) -> Result<(), RefusalReason> {
        ledger.caught_up(switchover)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::denied`")]
    pub fn denied_ask<'a>(
        ledger: &'a Ledger,
        group: &GroupName,
    ) -> Option<(&'a ApprovalRequest, &'a Attribution)> {
        ledger.denied(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::depend`")]
    pub fn depend(ledger: &Ledger, one: &GroupName, other: &GroupName) -> bool {
        ledger.depend(one, other)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::drill_obstacles`")]
    pub fn drill_obstacles(
        ledger: &Ledger,
        group: &GroupName,
        kind: DrillKind,
        overrides: &BTreeSet<RuleName>,
    ) -> Vec<Reason> {
        ledger.drill_obstacles(group, kind, overrides)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::drilled_lately`")]
    pub fn drilled_lately(ledger: &Ledger, group: &GroupName, wall: WallTime) -> bool {
        ledger.drilled_lately(group, wall)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::evacuation_plan`")]
    pub fn evacuation_plan(
        ledger: &Ledger,
        plane: &PlaneName,
    ) -> BTreeMap<GroupName, Option<String>> {
        ledger.evacuation_plan(plane)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::foregone_proposal`")]
    pub fn foregone_proposal(ledger: &Ledger, switch: &SwitchCommand) -> Option<Outcome> {
        ledger.foregone_proposal(switch)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::freeze_begun`")]
    pub fn freeze_begun(ledger: &Ledger, name: &FreezeName) -> Option<WallTime> {
        ledger.freeze_begun(name)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::goes_home`")]
    pub fn goes_home(ledger: &Ledger, group: &GroupName) -> Option<GoesHome> {
        ledger.goes_home(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::guards`")]
    pub fn guards_of(ledger: &Ledger, group: &GroupName, evidence: Evidence) -> Option<Guards> {
        ledger.guards(group, evidence)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::hooks`")]
    pub fn hooks_of<'a>(ledger: &'a Ledger, switchover: &Switchover) -> Option<&'a Hooks> {
        ledger.hooks(switchover)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::is_repeated`")]
    pub fn is_repeated_config(ledger: &Ledger, base: u64, text: &str, by: &str) -> bool {
        ledger.is_repeated(base, text, by)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::known_lag`")]
    pub fn known_lag<'a>(ledger: &'a Ledger, group: &GroupName) -> Option<&'a KnownLag> {
        ledger.known_lag(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::lease_entries`")]
    pub fn lease_entries(ledger: &Ledger) -> BTreeMap<GroupName, LeaseEntry> {
        ledger.lease_entries()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::licensed`")]
    pub fn licensed(ledger: &Ledger, group: &GroupName) -> bool {
        ledger.licensed(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::licensed_at`")]
    pub fn licensed_at(ledger: &Ledger, group: &GroupName, wall: WallTime) -> bool {
        ledger.licensed_at(group, wall)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::lineage`")]
    pub fn lineage_of(ledger: &Ledger) -> Lineage {
        ledger.lineage()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::logins_told`")]
    pub fn logins_told(ledger: &Ledger, member: MemberId) -> Option<(Incarnation, u64)> {
        ledger.logins_told(member)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::may_take`")]
    pub fn may_configure(ledger: &Ledger, base: u64, new: &Cluster) -> Result<(), RefusalReason> {
        ledger.may_take(base, new)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::may_outrank`")]
    pub fn may_outrank(
        ledger: &Ledger,
        group: &GroupName,
        above: Epoch,
    ) -> Result<(), RefusalReason> {
        ledger.may_outrank(group, above)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::member_sites`")]
    pub fn member_sites(ledger: &Ledger) -> usize {
        ledger.member_sites()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::months_until`")]
    pub fn months_until(ledger: &Ledger, now: WallTime) -> Months {
        ledger.months_until(now)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::outcome_of_key`")]
    pub fn outcome_of_key(ledger: &Ledger, client: ClientKey) -> Option<Outcome> {
        ledger.outcome_of_key(client)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::passed_over`")]
    pub fn passed_over(
        ledger: &Ledger,
        group: &GroupName,
        to: &PlaneName,
        kind: Kind,
    ) -> Vec<Reason> {
        ledger.passed_over(group, to, kind)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::prepared`")]
    pub fn prepared(ledger: &Ledger, switchover: &Switchover) -> bool {
        ledger.prepared(switchover)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::rehearsed`")]
    pub fn rehearsed(ledger: &Ledger, group: &GroupName) -> Option<DrillId> {
        ledger.rehearsed(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::rules_against`")]
    pub fn rules_against<'a>(
        ledger: &'a Ledger,
        group: &GroupName,
        to: &PlaneName,
        out: bool,
    ) -> Vec<(&'a RuleName, Reason)> {
        ledger.rules_against(group, to, out)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::seen_within_ms`")]
    pub fn seen_within_ms(ledger: &Ledger, group: &GroupName) -> Option<u64> {
        ledger.seen_within_ms(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::shared_down`")]
    pub fn shared_down(ledger: &Ledger) -> BTreeMap<&ServiceName, BTreeSet<&GroupName>> {
        ledger.shared_down()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::takes_two`")]
    pub fn takes_two(ledger: &Ledger, group: &GroupName) -> bool {
        ledger.takes_two(group)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::time_for_many`")]
    pub fn time_for_many(ledger: &Ledger) -> Duration {
        ledger.time_for_many()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::unstable`")]
    pub fn unstable(ledger: &Ledger, group: &GroupName, plane: &PlaneName) -> bool {
        ledger.unstable(group, plane)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::unstable_planes`")]
    pub fn unstable_planes(ledger: &Ledger) -> BTreeSet<(GroupName, PlaneName)> {
        ledger.unstable_planes()
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::verdict_since`")]
    pub fn verdict_since(ledger: &Ledger, service: &ServiceName, plane: usize) -> Option<WallTime> {
        ledger.verdict_since(service, plane)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::verdicts`")]
    pub fn verdicts(ledger: &Ledger, service: &ServiceName) -> [Verdict; 2] {
        ledger.verdicts(service)
    }

    #[doc(hidden)]
    #[deprecated(note = "use `Ledger::votes_on_health`")]
    pub fn votes_on_health(ledger: &Ledger, id: MemberId) -> bool {
        ledger.votes_on_health(id)
    }
}

pub mod policy {
    pub use biplane_kernel::policy::{
        ASK_EXPIRES, Budget, Decision, Demand, Facts, FlapLimit, Hold, Mode, OutWhen, PlaneSum,
        Policy, Presence, ProposedMove, Rule, Trap, WhenBothDown, WhenSlow, automatic_holds,
        decide, drill_holds, holds, holds_in_outage, stationary_drill_holds, traps,
    };

    #[doc(hidden)]
    #[deprecated(note = "use `ProposedMove`")]
    pub type Going<'a> = ProposedMove<'a>;

    #[doc(hidden)]
    #[deprecated(note = "use `stationary_drill_holds`")]
    pub fn still_holds(facts: &Facts<'_>) -> Vec<Hold> {
        stationary_drill_holds(facts)
    }
}

pub mod schedule {
    pub use biplane_kernel::schedule::{Schedule, ScheduleError, ScheduleSpec, Window, in_full};

    #[doc(hidden)]
    #[deprecated(note = "use `ScheduleError`")]
    pub type Unusable = ScheduleError;

    #[doc(hidden)]
    #[deprecated(note = "use `ScheduleSpec`")]
    pub type Written = ScheduleSpec;
}

pub mod shift {
    pub use biplane_kernel::shift::{
        BUCKETS, Compared, ComparisonStage, Event, PlaneTrafficSummary, Relief, SPLIT_STEP, Shift,
        ShiftStep, State, StepComparisonResult, TABLE, Tally, Traffic, TrialResult, Waits, Windows,
        WorstClient, judge_relief, much_worse, picture, relief_steps, required_answers, worse,
    };

    pub mod limits {
        pub use biplane_kernel::shift::limits::{
            ANSWERS, ANSWERS_LEAST, ANSWERS_MOST, BACK_PACE, BAKE, BAKE_MAX, BAKES, RELIEF_ANSWERS,
            RELIEF_BAKE, RELIEF_PATIENCE, RELIEF_PAUSE, RELIEF_WAIT, STEPS, STEPS_MAX, WINDOW,
            WINDOWS,
        };
    }

    #[doc(hidden)]
    pub use biplane_kernel::shift::StepComparisonResult as Found;

    #[doc(hidden)]
    pub use biplane_kernel::shift::ComparisonStage as Look;

    #[doc(hidden)]
    #[deprecated(note = "use `ShiftStep`")]
    pub type Rung = ShiftStep;

    #[doc(hidden)]
    #[deprecated(note = "use `PlaneTrafficSummary`")]
    pub type Seen = PlaneTrafficSummary;

    #[doc(hidden)]
    #[deprecated(note = "use `TrialResult`")]
    pub type Tried = TrialResult;

    #[doc(hidden)]
    #[deprecated(note = "use `required_answers`")]
    pub fn needed(answers: u64, home: &Tally) -> u64 {
        required_answers(answers, home)
    }
}

pub mod switchover {
    pub use biplane_kernel::switchover::{
        AcceptedLoss, BrokenPlane, DONE_STEPS, DataLoss, Delay, Event, FORCED_STEPS,
        FORCED_STEPS_EXCLUSIVE, FailedCheck, Fencing, Guards, Handover, Hook, HookNote, HookNotes,
        HookProgram, Hooks, IllegalEvent, Impact, Intervention, Kind, KnownLag, LastWaking, Origin,
        PLANNED_STEPS, PLANNED_STEPS_EXCLUSIVE, Replication, Sleep, State, StepTime, StoreLoss,
        Switchover, TABLE, Wake, WakeHookResult, Waking, WakingCause, Wakings, WorsePlane,
        forced_skips, lag_in_words, parse_lag, picture,
    };

    #[doc(hidden)]
    #[deprecated(note = "look at the kind of the outcome")]
    pub const LAGGED: &str = "replication lag";

    #[doc(hidden)]
    #[deprecated(note = "use `FORCED_STEPS`")]
    pub const AUTOMATIC_STEPS: &[&str] = FORCED_STEPS;

    #[doc(hidden)]
    #[deprecated(note = "Biplane no longer uses this value")]
    pub const FORCED_SKIPS: &[&str] =
        &["target verdict", "drain of the target", "flap limit of the target"];
}

pub mod zone {
    pub use biplane_kernel::zone::{
        Caa, CutOff, DomainName, EPOCH_LABEL, EpochRecord, FIXED_TTL, Fixed, FixedData, FixedSet,
        MAX_CNAME_CHAIN, Mx, NameServer, RECORD_TYPES, RecordSet, Share, Soa, SplitLots, Srv, Zone,
        ZoneLookup, ZoneName, ZoneSettings, absolute, ancestors, is_newer, is_under, next_serial,
        render, render_changed, same_records,
    };

    #[doc(hidden)]
    pub use biplane_kernel::zone::ZoneLookup as Found;

    #[doc(hidden)]
    #[deprecated(note = "use `MAX_CNAME_CHAIN`")]
    pub const CNAMES: usize = MAX_CNAME_CHAIN;
}
