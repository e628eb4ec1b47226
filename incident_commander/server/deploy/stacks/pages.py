"""Defines the private S3 bucket for the web pages, and the CloudFront distribution that serves them."""

from pathlib import Path

import aws_cdk as cdk
from aws_cdk import aws_certificatemanager as acm
from aws_cdk import aws_cloudfront as cloudfront
from aws_cdk import aws_cloudfront_origins as origins
from aws_cdk import aws_route53_targets as aliases
from aws_cdk import aws_s3 as s3

from ..regions import REGIONS
from ..stages import DeploymentStage
from .common import acknowledge_nag_finding, publish_domain


def define_access_logs(stack: cdk.Stack) -> s3.Bucket:
    """Define the bucket for the access logs of CloudFront and the pages' bucket."""
    return _bucket(
        stack,
        "AccessLogs",
        object_ownership=s3.ObjectOwnership.BUCKET_OWNER_PREFERRED,  # CloudFront delivers logs by ACL
        lifecycle_rules=[s3.LifecycleRule(expiration=cdk.Duration.days(90))],
    )


def define_page_hosting(stack: cdk.Stack, stage: DeploymentStage, logs: s3.Bucket) -> None:
    """Define the bucket and the distribution. API calls bypass CloudFront, so no alert or action depends on it."""
    bucket = _bucket(stack, "Pages", server_access_logs_bucket=logs, server_access_logs_prefix="bucket/")
    routing = cloudfront.Function(
        stack,
        "Routing",
        code=cloudfront.FunctionCode.from_inline(Path(__file__).with_suffix(".js").read_text("utf-8")),
        runtime=cloudfront.FunctionRuntime.JS_2_0,
    )
    on_request = cloudfront.FunctionEventType.VIEWER_REQUEST
    can_log = stage.region in REGIONS.default
    distribution = cloudfront.Distribution(
        stack,
        "Distribution",
        domain_names=[stage.domain],
        certificate=acm.Certificate.from_certificate_arn(stack, "PagesCertificate", stage.pages_certificate),
        minimum_protocol_version=cloudfront.SecurityPolicyProtocol.TLS_V1_2_2021,
        default_behavior=cloudfront.BehaviorOptions(
            origin=origins.S3BucketOrigin.with_origin_access_control(bucket),
            viewer_protocol_policy=cloudfront.ViewerProtocolPolicy.REDIRECT_TO_HTTPS,
            response_headers_policy=_headers(stack),
            function_associations=[cloudfront.FunctionAssociation(function=routing, event_type=on_request)],
        ),
        # S3 answers 403 for a missing file, since CloudFront may not list the bucket.
        error_responses=[
            cloudfront.ErrorResponse(http_status=403, response_http_status=404, response_page_path="/404.html")
        ],
        **({"log_bucket": logs, "log_file_prefix": "cloudfront/"} if can_log else {}),
    )
    if not can_log:
        acknowledge_nag_finding(
            distribution, "CFR3", "CloudFront cannot log to a bucket in an opt-in region. It serves only static files."
        )
    acknowledge_nag_finding(distribution, "CFR1", "People are on call in any country.")
    acknowledge_nag_finding(
        distribution, "CFR2", "It serves only static files, which are the same for every installation."
    )
    publish_domain(stack, "Pages", stage, stage.domain, aliases.CloudFrontTarget(distribution))
    cdk.CfnOutput(stack, "PagesBucket", value=bucket.bucket_name)
    cdk.CfnOutput(stack, "DistributionId", value=distribution.distribution_id)


def _bucket(stack: cdk.Stack, name: str, **options: object) -> s3.Bucket:
    closed, encrypted = s3.BlockPublicAccess.BLOCK_ALL, s3.BucketEncryption.S3_MANAGED
    return s3.Bucket(stack, name, block_public_access=closed, encryption=encrypted, enforce_ssl=True, **options)


def _headers(stack: cdk.Stack) -> cloudfront.ResponseHeadersPolicy:
    headers = cloudfront.ResponseSecurityHeadersBehavior(
        content_security_policy={"content_security_policy": "frame-ancestors 'none'", "override": True},
        content_type_options={"override": True},
        frame_options={"frame_option": cloudfront.HeadersFrameOption.DENY, "override": True},
        referrer_policy={"referrer_policy": cloudfront.HeadersReferrerPolicy.SAME_ORIGIN, "override": True},
        strict_transport_security={"access_control_max_age": cdk.Duration.days(365), "override": True},
    )
    return cloudfront.ResponseHeadersPolicy(stack, "Headers", security_headers_behavior=headers)
